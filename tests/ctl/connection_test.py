#!/usr/bin/env tests/python
"""gatehousectl where an endpoint cannot be reached: every command says why, and a lock that is lost ends its command only."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading

from tests.lib import certificates, cluster

failures: list[str] = []
TIMEOUT_S = 60

# One of each kind of call, and those that go through the endpoints by themselves.
COMMANDS = (["get", "a"], ["put", "a", "1"], ["del", "a"], ["compaction", "5"], ["lease", "grant", "10"], ["lease", "list"],
            ["member", "list"], ["member", "remove", "7"], ["endpoint", "status"], ["endpoint", "health"], ["endpoint", "hashkv"],
            ["endpoint", "status", "--cluster"], ["defrag"], ["move-leader", "7"], ["alarm", "list"], ["snapshot", "save", "x.db"],
            ["user", "list"], ["role", "get", "r"], ["auth", "status"], ["downgrade", "cancel"], ["lock", "l", "true"],
            ["elect", "e", "p"], ["check", "perf"], ["--user=a:b", "get", "a"])
# Those that wait as long as it takes say it meanwhile.
PATIENT = (["watch", "a"], ["snapshot", "save", "y.db"], ["lease", "keep-alive", "7"])


def check(condition, what):
    if not condition:
        failures.append(what)
        print(f"FAILED: {what}", flush=True)


class Tool:
    def __init__(self, program, directory):
        self.program = program
        self.directory = directory

    def run(self, endpoint, *words):
        return subprocess.run([self.program, f"--endpoints={endpoint}", "--command-timeout=1s", "--dial-timeout=800ms", *words],
                              cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                              timeout=TIMEOUT_S)

    def expect(self, reason, endpoint, *words):
        done = self.run(endpoint, *words)
        check(done.returncode != 0 and re.search(reason, done.stderr),
              f"{endpoint} {' '.join(words)}: {done.returncode}, {done.stderr!r}, expected {reason!r}")


@contextlib.contextmanager
def tls_server(cert, key):
    """Shakes hands and goes."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        def serve():
            while True:
                try:
                    connection, _ = listener.accept()
                except OSError:
                    return
                with contextlib.suppress(OSError), connection:
                    connection.settimeout(5)
                    context.wrap_socket(connection, server_side=True).close()

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield f"https://127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def signed(made, directory, name, names, days):
    """A certificate of the same authority, for other names or another time."""
    extensions, out = directory / f"{name}.ext", directory / f"{name}.pem"
    extensions.write_text(f"subjectAltName={names}\n")
    subprocess.run(["openssl", "x509", "-req", "-in", directory / "request.pem", "-CA", made.ca, "-CAkey", directory / "ca-key.pem",
                    "-CAcreateserial", "-days", str(days), "-extfile", extensions, "-out", out], check=True, capture_output=True)
    return out


def nobody_listens(tool):
    endpoint = f"127.0.0.1:{cluster.free_port()}"
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for done in [pool.submit(tool.expect, f"dial {endpoint}: connection refused", endpoint, *words) for words in COMMANDS]:
            done.result()
    for words in PATIENT:
        with subprocess.Popen([tool.program, f"--endpoints={endpoint}", "--dial-timeout=100ms", *words], cwd=tool.directory,
                              stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            check("connection refused" in process.stderr.readline(), f"{words} waits without a word")
            process.kill()


def hosts(tool):
    tool.expect(r"lookup no\.\.host: ", "no..host:2379", "get", "a")
    tool.expect("refused.*; .*lookup", f"127.0.0.1:{cluster.free_port()},no..host:2379", "get", "a")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        tool.expect("i/o timeout|no answer", f"127.0.0.1:{silent.getsockname()[1]}", "get", "a")


def tls(tool, made, directory, plain, secure):
    ca, own = f"--cacert={made.ca}", (f"--cert={made.cert}", f"--key={made.key}")
    check(tool.run(secure.endpoint, ca, *own, "get", "a").returncode == 0, "TLS does not work at all")
    for words in (["get", "a"], ["endpoint", "status"], ["member", "list"]):
        tool.expect(f"{plain.endpoint} speaks no TLS", plain.endpoint, ca, *words)
        tool.expect(f"{secure.endpoint} speaks TLS", secure.endpoint, *words)
        tool.expect(r"certificate signed by unknown authority \(issuer CN=test authority\)", f"https://{secure.endpoint}", *own, *words)
        tool.expect(r"remote error: tls: .*certificate.* \(no --cert was given\)", secure.endpoint, ca, *words)
    with tls_server(signed(made, directory, "other", "DNS:a.example,IP:10.0.0.1", 2), made.key) as endpoint:
        tool.expect("certificate is valid for a.example, 10.0.0.1, not 127.0.0.1", endpoint, ca, "get", "a")
    with tls_server(signed(made, directory, "old", "IP:127.0.0.1", 0), made.key) as endpoint:
        tool.expect("certificate has expired or is not yet valid: not after ", endpoint, ca, "get", "a")


def renewal(tool, made, directory, secure):
    """A command that lasts connects again with what its files hold by then; the member comes to trust another authority."""
    new = certificates.make(directory)
    (directory / "both.pem").write_text(made.ca.read_text() + new.ca.read_text())
    flags = [f"--cacert={directory / 'both.pem'}", f"--cert={made.cert}", f"--key={made.key}"]
    with subprocess.Popen(["timeout", str(TIMEOUT_S), tool.program, f"--endpoints={secure.endpoint}", *flags, "watch", "--rev=1", "r"],
                          stdout=subprocess.PIPE, text=True) as watch:
        def sees(value):
            tool.run(secure.endpoint, *flags, "put", "r", value)
            return [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "r\n", f"{value}\n"]

        check(sees("old"), "a watch over TLS sees nothing")
        made.replace_with(new)
        secure.kill()
        secure.start()
        check(sees("new"), "a watch does not go on with a renewed certificate")
        watch.terminate()


def lock(tool, member):
    """The caller of a lock whose lease is lost, or that is asked to end, goes on; the command ends with what it has started,
    which would else hold the pipe open, and the tool says why."""
    for how in ("lost", "TERM", "HUP"):
        script = f"{tool.program} --endpoints={member.endpoint} lock --ttl=60 {how} -- sh -c 'echo locked; sleep 50; echo on'; echo caller $?"
        with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              start_new_session=True) as caller:
            check(caller.stdout.readline() == "locked\n", f"{how}: no lock")
            if how == "lost":
                lease = tool.run(member.endpoint, "lease", "list").stdout.split()[-1]
                tool.run(member.endpoint, "lease", "revoke", lease)
            else:
                children = pathlib.Path(f"/proc/{caller.pid}/task/{caller.pid}/children").read_text().split()
                subprocess.run(["kill", f"-{how}", children[0]], check=True)
            output, errors = caller.communicate(timeout=TIMEOUT_S)
        check(output == f"caller {1 if how == 'lost' else 128 + signal.SIGTERM}\n", f"{how}: {output!r}, {caller.returncode}")
        check("the lock is lost" in errors if how == "lost" else "stopped by a signal" in errors, f"{how}: {errors!r}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tool", required=True)
    parser.add_argument("--member", default=cluster.OURS)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-connection-")))
        tool = Tool(str(pathlib.Path(options.tool).resolve()), work)
        made = certificates.make(work / "certificates")
        plain = stack.enter_context(cluster.EtcdCluster(1, directory=work / "plain", kind=options.member)).members[0]
        secure = stack.enter_context(cluster.EtcdCluster(1, directory=work / "secure", kind=options.member, tls=made)).members[0]
        nobody_listens(tool)
        hosts(tool)
        tls(tool, made, work / "certificates", plain, secure)
        renewal(tool, made, work / "renewed", secure)
        lock(tool, plain)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
