#!/usr/bin/env tests/python
"""What a member's requests cost beside the least that they could: the bare echo on libuv and nghttp2, which has no store."""

import argparse
import contextlib
import functools
import pathlib
import statistics
import tempfile

from tests.bench import echo, paired
from tests.bench import side_by_side as bench
from tests.lib import cluster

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
            loads = [functools.partial(bench.load_at, options, bare.url.removesuffix(echo.PATH), bare.pids[0], "echo", *shape),
                     *(functools.partial(bench.load, options, member, operation, *shape) for operation in ("get", "put"))]
            echoes, gets, puts = paired.by_turns(loads, options.rounds, lambda load: load()[CPU])
            lines.append(bench.row([name], [statistics.median(column) for column in (echoes, gets, puts)]))
            verdicts += [bench.verdict(f"{name}, get to echo", paired.ratio(gets, echoes).median, wanted, False),
                         bench.verdict(f"{name}, put to get", paired.ratio(puts, gets).median, PUT_TO_GET, False)]
    facts = [f"medians of {options.rounds} alternating rounds of {options.seconds:g} s; 10,000 keys of 256 bytes"]
    bench.finish("One member beside the bare echo", facts, [*lines, "", *verdicts], options.record)


if __name__ == "__main__":
    main()
