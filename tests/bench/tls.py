#!/usr/bin/env tests/python
"""What TLS costs a member: with mbed TLS, with OpenSSL (GATEHOUSE_TLS, docs/install.md), and the newest etcd.

    cmake --build build/release -t gatehouse-bench gatehouse-member-mbedtls gatehouse-member-static
    tests/bench/tls.py [--record]

All three have the same certificate (ECDSA, P-256), and take turns. Handshakes are those of a client that offers X25519 and sends
no root along, as Go's clients do; none is resumed.
"""

import argparse
import contextlib
import os
import pathlib
import socket
import ssl
import statistics
import sys
import tempfile

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster

TITLE = "TLS"
HANDSHAKES = 600
ONE_SIDED, MUTUAL = "handshake", "handshake with a client's certificate"
LIST = "list of 1,000 keys of 256 bytes, 4 x 1"
WANTED_US = {ONE_SIDED: 860, MUTUAL: 860, LIST: 600}
LOADS = {
    "get, 16 x 4": ["get", "-c", "16", "-s", "4"],
    "put, 16 x 4": ["put", "-c", "16", "-s", "4"],
    LIST: ["range", "-c", "4", "-s", "1", "--keys", "1000", "--range-keys", "1000"],
}


def handshake_us(member: cluster.Member, tls: certificates.Certificates) -> float:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # a root that it knew it would add to its own chain
    context.load_cert_chain(tls.cert, tls.key)
    context.set_alpn_protocols(["h2"])
    host, _, port = member.endpoint.rpartition(":")
    began = bench.cpu_seconds([member.process.pid])
    for _ in range(HANDSHAKES):
        with context.wrap_socket(socket.create_connection((host, int(port))), server_hostname="localhost"):
            pass
    return (bench.cpu_seconds([member.process.pid]) - began) / HANDSHAKES * 1e6


def ask_for_no_certificate(member: cluster.Member) -> None:
    member.stop()
    member.argv.remove("--client-cert-auth")
    at = member.argv.index("--trusted-ca-file")
    del member.argv[at:at + 2]
    member.start()


def load_us(member: cluster.Member, tls: certificates.Certificates, words: list[str], options: argparse.Namespace) -> float:
    return bench.load(options, member, *words, *bench.tls_flags(tls))["server_cpu_us_each"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--openssl", type=pathlib.Path,
                        help="the OpenSSL member (default: BIN/static/gatehouse-member)")
    options = parser.parse_args()
    ours = {"mbed TLS": options.bin / "mbedtls/gatehouse-member",
            "OpenSSL": options.openssl or options.bin / "static/gatehouse-member"}
    kinds = {name: bench.measured(program) for name, program in ours.items()} | dict([bench.peer(options.vs)])
    samples: dict[str, dict[str, list[float]]] = {name: {kind: [] for kind in kinds} for name in (ONE_SIDED, MUTUAL, *LOADS)}
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-bench-")))
        tls = certificates.make(directory)
        members = {name: stack.enter_context(cluster.EtcdCluster(1, directory / name.replace(" ", ""), ["--log-level=error"], tls,
                                                                 str(kind))).members[0] for name, kind in kinds.items()}
        for number, name in paired.turns(list(members), options.rounds):
            bench.show_progress(f"round {number}, {name}")
            samples[MUTUAL][name].append(handshake_us(members[name], tls))
            for load, words in LOADS.items():
                samples[load][name].append(load_us(members[name], tls, words, options))
        for member in members.values():
            ask_for_no_certificate(member)
        for _, name in paired.turns(list(members), options.rounds):
            samples[ONE_SIDED][name].append(handshake_us(members[name], tls))
    lines = [f"| CPU us of the server for a | {' | '.join(kinds)} |", "|---|" + "---:|" * len(kinds)]
    for name, by_kind in samples.items():
        lines.append(f"| {name} | " + " | ".join(f"{statistics.median(values):,.0f}" for values in by_kind.values()) + " |")
    lines += ["", *(bench.verdict(f"{kind}, {name}", statistics.median(samples[name][kind]), wanted, False)
                    for kind in ours for name, wanted in WANTED_US.items())]
    facts = [f"medians of {options.rounds} alternating rounds; load by gatehouse-bench, C x S: connections x streams"]
    bench.finish(TITLE, facts, lines, options.record)


if __name__ == "__main__":
    settings = str(pathlib.Path(__file__).with_name("openssl.cnf"))
    if os.environ.get("OPENSSL_CONF") != settings:  # read when the library starts
        os.execve(sys.executable, [sys.executable, *sys.argv], os.environ | {"OPENSSL_CONF": settings})
    main()
