"""HAProxy in front of one member: clear text from the client, HTTP/2 over TLS to the member, reused connections and no access log."""

import contextlib
import pathlib
import re
import subprocess
from collections.abc import Iterator

from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster

HAPROXY = bench.ROOT / "build/haproxy/usr/sbin/haproxy"

# The listener recognizes HTTP/2 by its preface.
CONFIG = """\
global
    nbthread {threads}
    maxconn 400
defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1h
listen etcd
    bind 127.0.0.1:{port}
    http-reuse always
    server member {upstream} ssl alpn h2 ca-file {ca} crt client.pem
"""


@contextlib.contextmanager
def haproxy(upstream: str, tls: certificates.Certificates, threads: int, directory: pathlib.Path) -> Iterator[bench.Server]:
    if not HAPROXY.exists():
        subprocess.run([bench.ROOT / "examples/zero-downtime/unpack"], check=True)
    port = cluster.free_port()
    (directory / "client.pem").write_text(tls.cert.read_text() + tls.key.read_text())
    (directory / "haproxy.cfg").write_text(CONFIG.format(threads=threads, port=port, upstream=upstream, ca=tls.ca))
    libraries = ":".join(map(str, HAPROXY.parents[1].glob("lib/*-linux-*")))
    daemon = cluster.Daemon("HAProxy", ["env", f"LD_LIBRARY_PATH={libraries}", HAPROXY, "-db", "-f", "haproxy.cfg"], directory)
    version = re.findall(r"\d+\.\d+\.\d+", bench.first_line(*daemon.argv, "-v"))[0]
    daemon.spawn()
    try:
        cluster.wait_for(lambda: daemon.check_alive() and cluster.listens(port), "HAProxy to serve")
        yield bench.Server(f"HAProxy {version}", f"127.0.0.1:{port}", [daemon.process.pid])
    finally:
        daemon.stop()
