#!/usr/bin/env tests/python
"""What authentication costs a member of ours and one of etcd 3.7, in processor time: a login, and a get and a put without
authentication, with simple and with signed tokens.

    auth_cost.py [--member PROGRAM] [--rounds N]

The members take turns within each round; figures are medians. The client asks one thing at a time.
"""

import argparse
import contextlib
import functools
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable

from tests.bench.paired import turns
from tests.bench.side_by_side import cpu_seconds
from tests.lib import cluster, etcd_grpc

LOGINS, REQUESTS = 10, 1000
KINDS = ("no authentication", "simple tokens", "signed tokens (RS256)")


def log_in(client: etcd_grpc.Client) -> str:
    answer = client.call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="root", f2="secret"))
    return etcd_grpc.one(answer.fields, 2).decode()


def lock(client: etcd_grpc.Client) -> None:
    for method, fields in (("UserAdd", {"f1": "root", "f2": "secret"}), ("RoleAdd", {"f1": "root"}),
                           ("UserGrantRole", {"f1": "root", "f2": "root"}), ("AuthEnable", {})):
        client.call(f"/etcdserverpb.Auth/{method}", etcd_grpc.message(**fields))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", default=cluster.OURS)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    figures: dict[tuple[str, str], list[float]] = {}
    with contextlib.ExitStack() as stack:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-auth-cost-")))
        subprocess.run(["openssl", "genrsa", "-out", work / "private", "2048"], check=True, stderr=subprocess.DEVNULL)
        subprocess.run(["openssl", "rsa", "-in", work / "private", "-pubout", "-out", work / "public"], check=True, stderr=subprocess.DEVNULL)
        signed = f"--auth-token=jwt,sign-method=RS256,pub-key={work}/public,priv-key={work}/private,ttl=1h"
        clients = []
        for kind in KINDS:
            for name, program in (("etcd 3.7", cluster.ETCD_37), ("Gatehouse", options.member)):
                flags = ["--unsafe-no-fsync", *([signed] if "signed" in kind else [])]
                member = stack.enter_context(cluster.EtcdCluster(1, work / f"{name}-{kind}".replace(" ", "-"), flags, kind=program)).members[0]
                client = etcd_grpc.Client(member.endpoint)
                token = []
                if kind != KINDS[0]:
                    lock(client)
                    token = [("token", log_in(client))]
                clients.append((name, kind, member.process.pid, client, token))

        def measure(what: str, name: str, pid: int, count: int, call: Callable[[], object]) -> None:
            before = cpu_seconds([pid])
            for _ in range(count):
                call()
            figures.setdefault((what, name), []).append((cpu_seconds([pid]) - before) / count)

        for _, (name, kind, pid, client, token) in turns(clients, options.rounds):
            put, get = etcd_grpc.message(f1="key", f2="value"), etcd_grpc.message(f1="key")
            measure(f"put, {kind}", name, pid, REQUESTS, functools.partial(client.call, "/etcdserverpb.KV/Put", put, token))
            measure(f"get, {kind}", name, pid, REQUESTS, functools.partial(client.call, "/etcdserverpb.KV/Range", get, token))
            if token:
                measure(f"login, {kind}", name, pid, LOGINS, functools.partial(log_in, client))
    print("| processor time of the member | etcd 3.7 | Gatehouse |\n|---|---|---|")
    for what in sorted({what for what, _ in figures}):
        cells = [statistics.median(figures[what, name]) for name in ("etcd 3.7", "Gatehouse")]
        print(f"| {what} | " + " | ".join(f"{each * 1e3:.0f} ms" if each > 0.005 else f"{each * 1e6:.0f} µs" for each in cells) + " |")
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
