"""The recipe "Run it as a systemd service" of docs/proxy.md, with the installed packages and etcd's own programs."""

import contextlib
import os
import re
import shutil
import subprocess

from tests.lib import certificates, cluster
from tests.packages.chroot import run

HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
WATCHERS = 5
PASSWORD = 'pa$s #w"ord'


def start_etcd(stack, etcd, work):
    """Returns its certificates, which also serve as a client's."""
    made = certificates.make(work / "pki", names=",".join(f"IP:{host}" for host in HOSTS))
    peers = ",".join(f"{host}=http://{host}:2380" for host in HOSTS)
    for host in HOSTS:
        run("ip", "address", "add", host, "dev", "lo")
        member = cluster.Daemon(host, [
            etcd, f"--name={host}", f"--initial-cluster={peers}", "--bcrypt-cost=4",
            f"--listen-peer-urls=http://{host}:2380", f"--initial-advertise-peer-urls=http://{host}:2380",
            f"--listen-client-urls=https://{host}:2379", f"--advertise-client-urls=https://{host}:2379",
            f"--cert-file={made.cert}", f"--key-file={made.key}", "--client-cert-auth", f"--trusted-ca-file={made.ca}"], work)
        stack.callback(member.kill)
        member.spawn()
    return made


def check(debian, services, etcd, packages):
    page = (cluster.ROOT / "docs/proxy.md").read_text(encoding="utf-8").replace("PROXY-PASSWORD", PASSWORD)
    users = "\n".join(f"etcdctl {words}" for words in re.findall(r"(?m)^\$ gatehousectl ((?:role|user) .*)", page))
    (certificate,) = re.findall(r"(?m)^\$ (openssl .*/O=gatehouse-proxy \\\n.*)", page)
    install, observe = re.findall(r"(?ms)^```sh ignore\n(.*?)^```", page.partition("## Run it as a systemd service")[2])[:2]
    work = debian.root / "tmp/existing"
    with contextlib.ExitStack() as stack:
        made = start_etcd(stack, etcd, work)
        environment = os.environ | {
            "PATH": f"{etcd.parent}:{os.environ['PATH']}", "ETCDCTL_ENDPOINTS": f"https://{HOSTS[0]}:2379", "ETCDCTL_DIAL_TIMEOUT": "30s",
            "ETCDCTL_COMMAND_TIMEOUT": "30s", "ETCDCTL_CACERT": str(made.ca), "ETCDCTL_CERT": str(made.cert), "ETCDCTL_KEY": str(made.key)}

        def shell(script, **more):
            return run("sh", "-ec", script, cwd=work, env=environment | more)

        shell("etcdctl put /app/k one; etcdctl role add app; etcdctl role grant-permission app readwrite --prefix /app/;"
              "for user in root app other; do etcdctl user add $user:pw; done; etcdctl user grant-role app app; etcdctl auth enable")
        shell(users, ETCDCTL_USER="root:pw")
        shutil.copy(made.ca, work / "ca.crt")
        shutil.copy(made.ca.with_name("ca-key.pem"), work / "ca.key")
        shell(certificate)
        for package in packages:
            shutil.copy(package, work)
        shutil.copy(debian.root / "usr/share/gatehouse/default/gatehouse-proxy", debian.root / "etc/default")
        commands, _, unit = install.partition("systemctl enable --now ")
        debian.run("sh", "-ec", f"cd /tmp/existing\n{commands}")
        proxy = services.start(unit.strip())

        def metric(label):
            return sum(map(float, re.findall(rf"{label}.* (\S+)", shell(observe))))

        application = {"ETCDCTL_ENDPOINTS": "http://127.0.0.1:23790", "ETCDCTL_USER": "app:pw"}
        cluster.wait_for(lambda: shell("etcdctl get /app/k", **application) == "/app/k\none\n" and metric('"(?:hit|stale_wait)"'),
                         "a read from the mirror")
        watchers = [stack.enter_context(subprocess.Popen(["etcdctl", "watch", "--prefix", "/app/"], env=environment | application,
                                                         stdout=subprocess.PIPE, text=True)) for _ in range(WATCHERS)]
        for watcher in watchers:
            stack.callback(watcher.kill)
        cluster.wait_for(lambda: metric('source="mirror"') == WATCHERS, "the watches to be coalesced")
        shell("etcdctl put /app/k two", **application)
        for watcher in watchers:
            assert [watcher.stdout.readline() for _ in range(3)] == ["PUT\n", "/app/k\n", "two\n"]
        assert "permission denied" in shell("! etcdctl get /app/k", **application | {"ETCDCTL_USER": "other:pw"})
        assert "permission denied" in shell("! etcdctl get /app/k", ETCDCTL_ENDPOINTS=application["ETCDCTL_ENDPOINTS"])
        assert not re.search('"level":"(warn|error)"', proxy.log()), proxy.log()
        assert shell("unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY; etcdctl get /app/k", **application) == "/app/k\ntwo\n"
        assert metric("cache_serving") == 1
        services.stop()
    shutil.rmtree(work)
    # These are the user's own files, which a purge leaves.
    shutil.rmtree(debian.root / "etc/gatehouse/tls")
    (debian.root / "etc/gatehouse/proxy.yaml").unlink()
