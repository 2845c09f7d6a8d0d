"""The image under Docker."""

from tests.guest import manual
from tests.guest.machine import Guest
from tests.lib import cluster

ETCDCTL = "etcdctl --dial-timeout=60s --command-timeout=60s"


def stop(guest: Guest, name: str) -> None:
    status = guest.run(f"docker stop --time 60 {name} >/dev/null; docker wait {name}")
    assert status in ("0", "143"), f"exit status {status} after SIGTERM:\n{guest.run(f'docker logs {name}')}"
    guest.run(f"docker rm {name}")


def image(guest: Guest) -> None:
    loaded = guest.run(manual.command("install.md", "Container image", "docker load"))
    root, nonroot = sorted(line.removeprefix("Loaded image: ") for line in loaded.splitlines())
    for tag, user in ((root, "0"), (nonroot, "2379")):
        for command, output in (("put greeting hello", "OK"), ("get greeting --print-value-only", "hello")):
            guest.run(f"docker run -d --name member --network none -v data{user}:/var/lib/etcd {tag}")
            guest.expect(f"docker exec member {ETCDCTL} {command}", output)
            guest.expect("ps -o uid= $(docker inspect -f '{{.State.Pid}}' member)", user)
            stop(guest, "member")
    process_one(guest, nonroot)
    compose(guest, nonroot)
    guest.run("systemctl stop docker.service containerd")


def process_one(guest: Guest, tag: str) -> None:
    """Each program reaps orphans and obeys SIGTERM, also while it waits for members that do not exist."""
    for command in ("etcd --name a --initial-cluster a=http://localhost:2380,b=http://localhost:12380",
                    "etcd --name a --join http://127.0.0.1:12379",
                    "etcd grpc-proxy start", "etcd gateway start", "etcdctl --dial-timeout=10m watch key"):
        guest.run(f"docker run -d --name alone --network none -v /bin/busybox:/bin/sh:ro {tag} {command}")
        pid = guest.run("docker inspect -f '{{.State.Pid}}' alone")
        guest.run("docker exec alone /bin/sh -c '(exec -a sleep /bin/sh 600) >/dev/null 2>&1 &'")
        orphan = guest.run(f"pgrep -P {pid} -f 'sleep 600'")
        guest.run(f"kill {orphan}")
        guest.wait_for(f"test ! -e /proc/{orphan}  # an orphan of {command}")
        stop(guest, "alone")


def compose(guest: Guest, tag: str) -> None:
    guest.write("examples/docker-compose.yml", (cluster.ROOT / "examples/docker-compose.yml").read_bytes())
    command = "COMPOSE_HTTP_TIMEOUT=300 docker-compose -f examples/docker-compose.yml"
    guest.run(f"docker tag {tag} gatehouse; {command} up -d --no-build")
    guest.wait_for("curl -fsS http://127.0.0.1:23790/readyz")
    client = f"docker run --rm --network host gatehouse {ETCDCTL}"
    guest.expect(f"{client} --endpoints=127.0.0.1:23790 put greeting hello", "OK")
    guest.run("docker kill $(docker ps -qf name=etcd1)")
    guest.wait_for(f"{client} --endpoints=127.0.0.1:23790 get greeting | grep hello")
    guest.run(f"{command} down --volumes")
