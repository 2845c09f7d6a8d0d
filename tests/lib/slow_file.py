"""A file whose reads are slow or held back, through FUSE. Needs root and /dev/fuse; the messages are those of <linux/fuse.h>."""

import contextlib
import ctypes
import errno
import os
import pathlib
import queue
import stat
import struct
import threading
import time

from tests.lib.cluster import NotHere

FORGET, GETATTR, SETATTR, OPEN, READ, WRITE, INIT, INTERRUPT, BATCH_FORGET = 2, 3, 4, 14, 15, 16, 26, 36, 42
NOTIFY_INVAL_INODE = 2
FATTR_SIZE = 8
ASYNC_READ, BIG_WRITES = 1, 32
HEADER_BYTES = WRITE_HEADER_BYTES = 40
MAX_WRITE = 128 * 1024
CLONE_NEWNS, MS_REC, MS_PRIVATE, MNT_DETACH = 0x20000, 0x4000, 0x40000, 2
LIBC = ctypes.CDLL(None, use_errno=True)


def use_private_mounts() -> None:
    """Makes the mounts of this thread and its children end with them. Call it once, before the first SlowFile."""
    if not os.access("/dev/fuse", os.W_OK) or LIBC.unshare(CLONE_NEWNS) or LIBC.mount(None, b"/", None, MS_REC | MS_PRIVATE, None):
        raise NotHere("needs root and /dev/fuse")


class SlowFile:
    """Mounted over an existing file, without read-ahead. Reads overlap. Each takes `delay_s`, and waits until `flowing` is set."""

    def __init__(self, path: pathlib.Path) -> None:
        self.delay_s = 0.0
        self.flowing = threading.Event()
        self.flowing.set()
        self.reads = 0  # requested so far
        self.hold_at = -1  # clears `flowing` when `reads` reaches it
        self._path = bytes(path)
        self._queue: queue.SimpleQueue[tuple[float, int, int, int] | None] = queue.SimpleQueue()
        self._file = os.open(path, os.O_RDWR)
        self._device = os.open("/dev/fuse", os.O_RDWR)
        options = f"fd={self._device},rootmode={stat.S_IFREG:o},user_id={os.getuid()},group_id={os.getgid()}"
        if LIBC.mount(b"slow", self._path, b"fuse", 0, options.encode()):
            raise OSError(ctypes.get_errno(), f"cannot mount {path}")
        self._threads = [threading.Thread(target=target, daemon=True) for target in (self._serve, self._finish_reads)]
        for thread in self._threads:
            thread.start()

    def close(self) -> None:
        """Requires that no process has the file open."""
        LIBC.umount2(self._path, MNT_DETACH)
        self._queue.put(None)
        for thread in self._threads:
            thread.join()
        os.close(self._device)
        os.close(self._file)

    def evict(self) -> None:
        """Removes the file from the page cache, even where it is mapped."""
        self._send(0, struct.pack("=Qqq", 1, 0, 0), NOTIFY_INVAL_INODE)

    def _send(self, request: int, body: bytes = b"", code: int = 0) -> None:
        with contextlib.suppress(FileNotFoundError):  # the request was abandoned
            os.write(self._device, struct.pack("=IiQ", 16 + len(body), code, request) + body)

    def _finish_reads(self) -> None:
        while read := self._queue.get():
            due, request, offset, size = read
            if (left := due - time.monotonic()) > 0:
                time.sleep(left)
            self.flowing.wait()
            self._send(request, os.pread(self._file, size, offset))

    def _serve(self) -> None:
        while True:
            try:
                data = os.read(self._device, 2 * MAX_WRITE)
            except OSError as error:
                if error.errno in (errno.ENODEV, errno.ECONNABORTED):  # unmounted
                    return
                raise
            operation, request = struct.unpack_from("=4xIQ", data)
            self._handle(operation, request, data[HEADER_BYTES:])

    def _handle(self, operation: int, request: int, body: bytes) -> None:
        if operation == INIT:
            read_ahead, in_flight = os.sysconf("SC_PAGESIZE"), 1024
            self._send(request, struct.pack("=4I2HI40x", 7, 26, read_ahead, ASYNC_READ | BIG_WRITES, in_flight, in_flight, MAX_WRITE))
        elif operation in (GETATTR, SETATTR):
            if operation == SETATTR and struct.unpack_from("=I", body)[0] & FATTR_SIZE:
                os.ftruncate(self._file, struct.unpack_from("=16xQ", body)[0])
            file, valid_s = os.fstat(self._file), 3600
            self._send(request, struct.pack("=Q8x3Q36x2I20x", valid_s, 1, file.st_size, file.st_blocks, file.st_mode, 1))
        elif operation == OPEN:
            self._send(request, bytes(16))
        elif operation == READ:
            offset, size = struct.unpack_from("=8xQI", body)
            self.reads += 1
            if self.reads == self.hold_at:
                self.flowing.clear()
            self._queue.put((time.monotonic() + self.delay_s, request, offset, size))
        elif operation == WRITE:
            written = os.pwrite(self._file, body[WRITE_HEADER_BYTES:], struct.unpack_from("=8xQ", body)[0])
            self._send(request, struct.pack("=I4x", written))
        elif operation not in (FORGET, INTERRUPT, BATCH_FORGET):
            self._send(request, code=-errno.ENOSYS)  # which the kernel takes for success of a sync, flush or release
