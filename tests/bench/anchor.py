#!/usr/bin/env python3
"""What a member's requests cost beside the least that they could: the bare echo on libuv and nghttp2, which has no store."""

import argparse
import contextlib
import pathlib
import statistics
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

import echo
import side_by_side as bench

import cluster

# Connections, streams, and what a get may cost beside the echo.
SHAPES = ((64, 1, 1.15), (16, 16, 1.5))
PUT_TO_GET = 1.5
CPU = "server_cpu_us_each"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    options = parser.parse_args()
    bench.require_program(options.bin / "echo_bare")
    lines, verdicts = ["| CPU us a request, C x S | echo | get | put |", "|---|---:|---:|---:|"], []
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        bare = echo.start(stack, "echo_bare", options.bin, directory)
        member = stack.enter_context(cluster.EtcdCluster(1, directory, ["--log-level=error"],
                                                         kind=str(options.bin / "gatehouse-member"))).members[0]
        for connections, streams, wanted in SHAPES:
            name, shape = f"{connections} x {streams}", (f"-c{connections}", f"-s{streams}")
            rounds = [(bench.load_at(options, bare.url.removesuffix(echo.PATH), bare.pids[0], "echo", *shape)[CPU],
                       bench.load(options, member, "get", *shape)[CPU], bench.load(options, member, "put", *shape)[CPU])
                      for _ in range(options.rounds)]
            lines.append(bench.row([name], [statistics.median(column) for column in zip(*rounds)]))
            verdicts += [bench.verdict(f"{name}, get to echo", statistics.median(get / least for least, get, _ in rounds), wanted, False),
                         bench.verdict(f"{name}, put to get", statistics.median(put / get for _, get, put in rounds), PUT_TO_GET, False)]
    facts = [f"medians of {options.rounds} alternating rounds of {options.seconds:g} s; 10,000 keys of 256 bytes"]
    bench.finish("One member beside the bare echo", facts, [*lines, "", *verdicts], options.record)


if __name__ == "__main__":
    main()
