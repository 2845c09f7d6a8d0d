#!/usr/bin/env tests/python
"""The manual's recipe for etcd's gRPC resolver, compiled as printed.    grpc_resolver_test.py [--proxy PROGRAM]"""

import os
import shutil
import subprocess

from tests.e2e import support
from tests.e2e.host_agent import HostCase
from tests.guest import manual
from tests.lib import cluster

# Prints the server of one call for each line of input.
MAIN = """package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:], Username: "reader", Password: "pw"}))
	service := health.NewHealthClient(must(dial(client)))
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var server peer.Peer
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		must(service.Check(ctx, &health.HealthCheckRequest{}, grpc.Peer(&server)))
		cancel()
		fmt.Println(server.Addr)
	}
}
"""


class Resolver(HostCase):
    def compile(self):
        module = self.scratch()
        for name in ("go.mod", "go.sum"):
            shutil.copy(cluster.ROOT / "examples" / name, module)
        (module / "main.go").write_text(MAIN)
        (module / "dial.go").write_text("package main" + manual.section("services.md", "etcd's gRPC resolver").split("```")[1].removeprefix("go"))
        environment = {**os.environ, "GOFLAGS": "-mod=readonly -buildvcs=false", "GOTOOLCHAIN": "local", "CGO_ENABLED": "0"}
        if not shutil.which("go") or subprocess.run(["go", "mod", "download"], cwd=module, env=environment, check=False).returncode:
            self.skipTest("needs Go and a module proxy")
        subprocess.run(["go", "build", "-o", "client"], cwd=module, env=environment, check=True)
        return module / "client"

    def test_calls_follow_the_instances(self):
        program = self.compile()
        one, two, sibling = (self.proxy([self.member]) for _ in range(3))  # any gRPC server will do
        self.enable_auth()
        proxy = self.agent([{"name": name, "instance": instance, "address": "127.0.0.1", "port": server.port, "check": "none"}
                            for name, instance, server in (("db", "a", one), ("db", "b", two), ("db2", "a", sibling))], "--user=host:pw")
        self.expect(db="healthy", db2="healthy")
        with subprocess.Popen([program, proxy.endpoint], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            def servers():
                print("\n" * 9, file=client.stdin, flush=True)
                return {client.stdout.readline().strip() for _ in range(10)}
            cluster.wait_for(lambda: servers() == {one.endpoint, two.endpoint}, "calls to both instances")
            self.assertEqual(self.service(proxy, "drain", "db", "--instance=a")[0], 0)
            cluster.wait_for(lambda: servers() == {two.endpoint}, "calls to the remaining instance")
        self.assertEqual(client.returncode, 0)


if __name__ == "__main__":
    support.main()
