"""Copies frames between two new tap devices, with a delay and optionally at a limited rate. Not every kernel has netem.

    slow_link.py TAP TAP ONE_WAY_MS [MEGABITS_PER_SECOND]

Prints a line once the devices exist. They disappear with the process.
"""

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
TAP_WITH_OFFLOAD_HEADER = 0x0002 | 0x1000 | 0x4000  # IFF_TAP, IFF_NO_PI, IFF_VNET_HDR
CHECKSUM_AND_SEGMENTATION = 0x01 | 0x02 | 0x04  # TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6
MAX_QUEUE_S = 0.1  # as in a router, a frame that would wait longer for a limited link is dropped


def open_tap(name: str) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH", name.encode(), TAP_WITH_OFFLOAD_HEADER))
    # Frames of up to 64 KiB let Python keep up with a fast link.
    fcntl.ioctl(tap, TUNSETOFFLOAD, CHECKSUM_AND_SEGMENTATION)
    return tap


class Direction:
    def __init__(self, source: int, target: int, delay_s: float, seconds_per_byte: float) -> None:
        self.source, self.target, self.delay_s, self.seconds_per_byte = source, target, delay_s, seconds_per_byte
        self.frames: collections.deque[tuple[float, bytes]] = collections.deque()
        self.busy_until = 0.0

    def receive(self) -> None:
        frame, now = os.read(self.source, 1 << 17), time.monotonic()
        if self.busy_until - now <= MAX_QUEUE_S:
            self.busy_until = max(self.busy_until, now) + len(frame) * self.seconds_per_byte
            self.frames.append((self.busy_until + self.delay_s, frame))

    def deliver(self) -> float:
        """Returns the seconds until the next frame is due."""
        while self.frames and self.frames[0][0] <= time.monotonic():
            try:
                os.write(self.target, self.frames.popleft()[1])
            except OSError:
                continue  # the device is down
        return max(0, self.frames[0][0] - time.monotonic()) if self.frames else 1


def main() -> None:
    near, far = map(open_tap, sys.argv[1:3])
    delay_s = float(sys.argv[3]) / 1000
    seconds_per_byte = 8e-6 / float(sys.argv[4]) if len(sys.argv) > 4 else 0
    directions = {near: Direction(near, far, delay_s, seconds_per_byte), far: Direction(far, near, delay_s, seconds_per_byte)}
    print(flush=True)
    while True:
        for tap in select.select(list(directions), [], [], min(each.deliver() for each in directions.values()))[0]:
            directions[tap].receive()


if __name__ == "__main__":
    main()
