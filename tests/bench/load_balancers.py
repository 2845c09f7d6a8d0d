"""HAProxy and nginx as gRPC proxies for one member: HTTP/2 on both sides, reused connections, no access log and no request limits."""

import contextlib
import pathlib
import re
import socket
import subprocess
from collections.abc import Iterator

from tests.bench import side_by_side as bench
from tests.lib import cluster

HAPROXY = bench.ROOT / "build/haproxy/usr/sbin/haproxy"
NGINX = bench.ROOT / "build/nginx/usr/sbin/nginx"

HAPROXY_CONFIG = """\
global
    nbthread {threads}
    maxconn 400
defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1h
listen etcd
    bind 127.0.0.1:{port} proto h2
    http-reuse always
    server member {upstream} proto h2
"""

# nginx does not multiplex upstream requests, so it needs a connection for each one in flight.
NGINX_CONFIG = """\
daemon off;
pid nginx.pid;
worker_processes {threads};
events {{ worker_connections 1024; }}
http {{
    access_log off;
    client_body_temp_path temp;
    proxy_temp_path temp;
    fastcgi_temp_path temp;
    uwsgi_temp_path temp;
    scgi_temp_path temp;
    keepalive_requests 1000000000;
    upstream etcd {{
        server {upstream};
        keepalive 512;
        keepalive_requests 1000000000;
    }}
    server {{
        listen 127.0.0.1:{port} http2 reuseport;
        location / {{ grpc_pass grpc://etcd; }}
    }}
}}
"""


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def children(pid: int) -> list[int]:
    return [int(word) for word in subprocess.run(["pgrep", f"-P{pid}"], stdout=subprocess.PIPE, check=False).stdout.split()]


@contextlib.contextmanager
def serving(daemon: cluster.Daemon, port: int, workers: int) -> Iterator[bench.Server]:
    version = re.findall(r"\d+\.\d+\.\d+", bench.first_line(*daemon.argv, "-v"))[0]
    daemon.spawn()
    try:
        pid = daemon.process.pid
        cluster.wait_for(lambda: daemon.check_alive() and listens(port) and len(children(pid)) == workers, f"{daemon.name} to serve")
        yield bench.Server(f"{daemon.name} {version}", f"127.0.0.1:{port}", [pid, *children(pid)])
    finally:
        daemon.stop()


@contextlib.contextmanager
def running(upstream: str, threads: int, directory: pathlib.Path) -> Iterator[list[bench.Server]]:
    """Yields HAProxy, then nginx."""
    if not (HAPROXY.exists() and NGINX.exists()):
        subprocess.run([bench.ROOT / "examples/zero-downtime/unpack"], check=True)
    ports = cluster.free_port(), cluster.free_port()
    for name, config, port in zip(("haproxy.cfg", "nginx.conf"), (HAPROXY_CONFIG, NGINX_CONFIG), ports):
        (directory / name).write_text(config.format(threads=threads, port=port, upstream=upstream))
    libraries = ":".join(map(str, HAPROXY.parents[1].glob("lib/*-linux-*")))
    haproxy = cluster.Daemon("HAProxy", ["env", f"LD_LIBRARY_PATH={libraries}", HAPROXY, "-db", "-f", "haproxy.cfg"], directory)
    nginx = cluster.Daemon("nginx", [NGINX, "-p", directory, "-c", "nginx.conf", "-e", "stderr"], directory)
    with serving(haproxy, ports[0], 0) as first, serving(nginx, ports[1], threads) as second:
        yield [first, second]
