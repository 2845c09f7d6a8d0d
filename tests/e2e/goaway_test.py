#!/usr/bin/env tests/python
"""A proxy behind a load balancer that limits the requests per connection.    goaway_test.py [--proxy PROGRAM]"""

import concurrent.futures
import subprocess

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post

PUTS = 1000


class Goaway(Case):
    def nginx(self, member):
        subprocess.run([cluster.ROOT / "examples/zero-downtime/unpack"], check=True)
        home, endpoint = self.scratch(), f"127.0.0.1:{cluster.free_port()}"
        paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (home / "nginx.conf").write_text(f"""daemon off; master_process off; pid pid; events {{}}
            http {{ access_log off; {paths} keepalive_requests 200;
                    server {{ listen {endpoint} http2; location / {{ grpc_pass grpc://{member.endpoint}; }} }} }}""")
        nginx = cluster.Daemon("nginx", [cluster.ROOT / "build/nginx/usr/sbin/nginx", "-p", home, "-e", "stderr", "-c", "nginx.conf"], home)
        self.addCleanup(nginx.kill)
        nginx.spawn()
        return endpoint

    def test_each_write_is_applied_once(self):
        member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS)).members[0]
        proxy = self.proxy([self.nginx(member)], "--threads=1")
        wait_for(lambda: support.get(proxy.port, "key")[0] == 200, "the first read")
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            answers = list(pool.map(lambda _: support.put(proxy.port, "key", "value"), range(PUTS)))
        self.assertEqual([answer for status, answer in answers if status != 200], [])
        _, answer = try_post(proxy.port, "/v3/kv/range", {"key": b64("key")})
        self.assertEqual(int(answer["kvs"][0]["version"]), PUTS)


if __name__ == "__main__":
    support.main()
