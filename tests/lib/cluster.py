"""Real processes for tests: members (stock etcd or ours), clusters of them, and proxies in front of them, on loopback.

Every process has a directory and a log of its own, is waited for by what it answers (never by a fixed sleep), is ended
by its process id, and dies with the test that started it. Python's standard library only.
"""

import contextlib
import fcntl
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import typing
import unittest

from tests.lib import etcd_rest

ROOT = pathlib.Path(__file__).resolve().parents[2]
GATEHOUSECTL = os.environ.get("GATEHOUSECTL") or str(ROOT / "build/release/bin/gatehousectl")
COMMAND_TIMEOUT_S = 20.0
START_TIMEOUT_S = 60.0  # generous: two cores may be busy compiling
STOP_TIMEOUT_S = 20.0
POLL_S = 0.02
# Runs that share a network but not free_port's lock files, such as one in a chroot, need separate ranges.
PORTS = range(*map(int, os.environ.get("GATEHOUSE_TEST_PORTS", "12000-32000").split("-")))
# Before the words of a command, it ends the command with the thread that started it. Popen's preexec_fn could do so, too, but
# makes it fork(): there gRPC waits until its threads have nothing to do, and while a member is away that may be never.
DIE_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL", "--")
_port_locks = []  # of free_port
_launcher: list[str] = []  # of sized_for


class StartError(RuntimeError):
    """A process ended, or did not answer in time, while it was being started."""


class AddressInUse(StartError):
    """Another program took a port between our choosing it and the process binding it."""


def free_port():
    """A loopback port that nobody listens on, and that no test gets again before this process ends: also while a member
    that has it is down.

    Chosen below the kernel's ephemeral range, so that an outgoing connection does not take it in between.
    """
    directory = pathlib.Path(tempfile.gettempdir(), f"gatehouse-ports-{os.getuid()}")
    directory.mkdir(mode=0o700, exist_ok=True)
    while True:
        port = random.choice(PORTS)
        lock = open(directory / str(port), "wb")  # noqa: SIM115  held until the process ends
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            lock.close()
            continue
        _port_locks.append(lock)
        return port


def wait_for(condition, what, timeout_s=START_TIMEOUT_S):
    """Polls `condition` until it is true and returns its value; raises TimeoutError naming `what`."""
    deadline = time.monotonic() + timeout_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout_s:.0f} s for {what}")
        time.sleep(POLL_S)


def memory(daemon: "Daemon", field: str = "VmRSS") -> int:
    """Bytes, by a field of /proc/PID/status."""
    status = pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text()
    return 1024 * int(status.partition(f"\n{field}:")[2].split()[0])


@contextlib.contextmanager
def data_limit(memory_bytes, *launcher):
    """Servers started within it have this soft RLIMIT_DATA. The words of `launcher` precede their commands."""
    _launcher[:] = ["prlimit", f"--data={memory_bytes}:", "--", *launcher]
    try:
        yield
    finally:
        _launcher.clear()


def sized_for(memory_bytes, *launcher):
    """A data_limit() from which servers only derive their budgets. They allocate as in a container of that size, without the
    hooks of allocator_options.cc. Raise the limit once they run, because it also counts unused address space."""
    return data_limit(memory_bytes, "env", "MALLOC_CONF=retain:true", *launcher)


def oracle_bin():
    """The directory of stock etcd and etcdctl: GATEHOUSE_ORACLE if set, else what tests/oracle/unpack fetches."""
    given = os.environ.get("GATEHOUSE_ORACLE")
    if given:
        return pathlib.Path(given)
    return pathlib.Path(subprocess.run([ROOT / "tests/oracle/unpack"], check=True, stdout=subprocess.PIPE, text=True,
                                       stdin=subprocess.DEVNULL).stdout.strip())


ETCD_34, ETCD_36, ETCD_37, OURS = "etcd-3.4", "etcd-3.6", "etcd-3.7", "ours"
ETCD_354 = "etcd-3.5.4"  # no stage builds it
KINDS = (ETCD_34, ETCD_354, ETCD_36, ETCD_37, OURS)
SKIPPED = 77  # the exit code by which a test says that it could not run here


class NotHere(RuntimeError, unittest.SkipTest):
    """A program that this machine cannot have, such as what takes Go to build. A test that needs it is skipped."""


def oracle_go_bin(release="3.7"):
    """The directory of etcd, of 3.7 also etcdctl and etcdutl, which tests/oracle/build_go builds once. Raises NotHere."""
    done = subprocess.run([ROOT / "tests/oracle/build_go", release], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          stdin=subprocess.DEVNULL, check=False)
    if done.returncode == SKIPPED:
        raise NotHere(done.stderr.strip())
    if done.returncode != 0:
        raise RuntimeError(f"tests/oracle/build_go failed:\n{done.stderr}")
    return pathlib.Path(done.stdout.strip())


def _our_member() -> pathlib.Path:
    return pathlib.Path(os.environ.get("GATEHOUSE_MEMBER", ROOT / "build/release/bin/gatehouse-member")).resolve()


def server_binary(kind):
    """The program of a kind of member: one of KINDS, or a path to another that takes etcd's flags. Ours is
    GATEHOUSE_MEMBER if set, else that of the release build."""
    if kind == ETCD_34:
        return oracle_bin() / "etcd"
    if kind in (ETCD_354, ETCD_36, ETCD_37):
        return oracle_go_bin(kind.removeprefix("etcd-")) / "etcd"
    given = pathlib.Path(_our_member() if kind == OURS else kind).resolve()
    if not given.exists():
        raise NotHere(f"{given} is missing")
    return given


def kind_of(kind):
    """Whose behaviour to expect of a member: that of a program given by its path is ours."""
    return kind if kind in KINDS else OURS


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def http_get(port, path, timeout_s=5.0):
    """(status, body) of a GET on loopback, or None when nobody answers."""
    try:
        response = etcd_rest.request(int(port), "GET", path, timeout_s=timeout_s)
    except etcd_rest.NO_RESPONSE:
        return None
    return response.status, response.data


class Completed(typing.NamedTuple):
    returncode: int
    stdout: str
    stderr: str


def command(*argv, timeout_s=COMMAND_TIMEOUT_S):
    """Runs a program without input, and without the user's settings for etcd and HTTP proxies."""
    environment = {k: v for k, v in os.environ.items()
                   if not k.startswith(("ETCD", "GATEHOUSE_PROXY")) and not k.lower().endswith("_proxy")}
    done = subprocess.run([str(word) for word in argv], stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout_s,
                          env=environment, check=False)
    return Completed(done.returncode, done.stdout.decode("utf-8", "replace"), done.stderr.decode("utf-8", "replace"))


def try_ctl(server, *words, program=None, timeout_s=COMMAND_TIMEOUT_S):
    """Runs etcdctl 3.4, or a `program` such as GATEHOUSECTL. `server` is a value of --endpoints, or has one in `endpoint`."""
    return command(program or oracle_bin() / "etcdctl", f"--endpoints={etcd_rest.endpoint_of(server)}", *words, timeout_s=timeout_s)


def ctl(server, *words, program=None, timeout_s=COMMAND_TIMEOUT_S):
    """Returns the standard output of try_ctl(). Fails unless the command succeeds."""
    code, out, err = try_ctl(server, *words, program=program, timeout_s=timeout_s)
    assert code == 0, f"{words} exited with {code}: {out}{err}"
    return out


class Daemon:
    """One process. start() again after stop() or kill() runs the same command on the same ports and directory."""

    def __init__(self, name, argv, directory, environment=None):
        self.name = name
        self.argv = [str(word) for word in argv]
        self.environment = dict(environment or {})  # beside that of the test
        self.directory = pathlib.Path(directory)
        self.log_path = self.directory / f"{name}.log"
        self.process = None
        self._log_start = 0

    def spawn(self):
        self.directory.mkdir(parents=True, exist_ok=True)
        # Settings of the user's own etcd and proxy must not leak in.
        environment = {k: v for k, v in os.environ.items()
                       if not k.startswith(("ETCD_", "ETCDCTL_", "GATEHOUSE_PROXY"))}
        environment["XDG_STATE_HOME"] = str(self.directory.absolute())  # for a proxy's --data-dir
        environment.update(self.environment)
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen([*DIE_WITH_PARENT, *_launcher, *self.argv], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.directory, env=environment)

    def log(self):
        """What it has logged since it was last started."""
        try:
            with open(self.log_path, "rb") as file:
                file.seek(self._log_start)
                return file.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return ""

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def check_alive(self):
        if not self.alive():
            log = self.log()
            kind = AddressInUse if "address already in use" in log else StartError
            code = self.process.returncode if self.process else "none"
            raise kind(f"{self.name} ended with {code}:\n{tail(log)}")
        return True

    def await_port(self, port: int) -> None:
        """A log line does not show that a port is open: servers read their data and talk to their peers first."""
        wait_for(lambda: self.check_alive() and listens(port), f"{self.name} to listen on port {port}")

    def pause(self):
        os.kill(self.process.pid, signal.SIGSTOP)
        # The signal is asynchronous: until all threads have stopped, one of them can still answer.
        with contextlib.suppress(ChildProcessError):
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        os.kill(self.process.pid, signal.SIGCONT)

    def kill(self):
        """Ends it at once, as a crash would."""
        if self.alive():
            self.process.kill()
        if self.process:
            self.process.wait()

    def stop(self, timeout_s=STOP_TIMEOUT_S):
        """Asks it to end, then insists. Returns the exit code (negative: the signal), None if it was never started."""
        if self.process is None:
            return None
        if self.alive():
            self.process.terminate()
            with contextlib.suppress(ProcessLookupError):
                self.resume()
            try:
                self.process.wait(timeout_s)
            except subprocess.TimeoutExpired:
                print(f"{self.name} ignored SIGTERM for {timeout_s:.0f} s; killed", file=sys.stderr)
                self.process.kill()
        return self.process.wait()


class Member(Daemon):
    """One member of any kind. With `tls` its client port asks for a certificate."""

    def __init__(self, binary, name, ports, peers, directory, flags, tls):
        self.client_port, peer_port, self.health_port = ports
        self.endpoint = f"127.0.0.1:{self.client_port}"
        self.client_url = f"{'https' if tls else 'http'}://{self.endpoint}"
        if tls:
            flags = [*flags, "--cert-file", tls.cert, "--key-file", tls.key, "--trusted-ca-file", tls.ca,
                     "--client-cert-auth"]
        self.peer_url = f"http://127.0.0.1:{peer_port}"
        self.data_dir = pathlib.Path(directory) / f"{name}.etcd"
        super().__init__(name, [
            binary, "--name", name, "--data-dir", self.data_dir,
            "--listen-client-urls", self.client_url, "--advertise-client-urls", self.client_url,
            "--listen-metrics-urls", f"http://127.0.0.1:{self.health_port}", "--listen-peer-urls", self.peer_url,
            "--initial-advertise-peer-urls", self.peer_url,
            "--initial-cluster", peers, "--initial-cluster-token", "gatehouse-test",
            "--initial-cluster-state", "new", "--logger", "zap", "--log-outputs", "stderr", *flags], directory)

    def healthy(self):
        self.check_alive()
        answer = http_get(self.health_port, "/health")
        return answer is not None and answer[0] == 200 and json.loads(answer[1]).get("health") == "true"

    def start(self):
        """Starts it again, alone, and waits until it serves (the cluster must have a quorum)."""
        self.spawn()
        wait_for(self.healthy, f"{self.name} to be healthy")


def start_together(*members):
    """Starts all of them before waiting for any, because a member is not healthy without a quorum."""
    for member in members:
        member.spawn()
    for member in members:
        wait_for(member.healthy, f"{member.name} to be healthy")


def _member_ports():
    return free_port(), free_port(), free_port()


class EtcdCluster:
    """Members named m0, m1, ... on loopback, which can be indexed and iterated. As a context manager, it starts and stops them.

    `kind` is an argument of server_binary(), or a list with one for each member. `on_member` is called with each new member.
    """

    def __init__(self, size=1, directory=None, flags=(), tls=None, kind=ETCD_34, on_member=lambda member: None):
        self.size = size
        self.tls = tls  # certificates.Certificates, for the client ports
        self.flags = list(flags)
        kinds = kind if isinstance(kind, list) else [kind] * size
        self.kind = kind_of(kinds[0])
        self.binaries = [server_binary(each) for each in kinds]
        self.binary = self.binaries[0]
        self._on_member = on_member
        self._own_directory = directory is None
        self.directory = pathlib.Path(directory or tempfile.mkdtemp(prefix="gatehouse-etcd-"))
        self.members = []

    def __getitem__(self, index):
        return self.members[index]

    def __iter__(self):
        return iter(self.members)

    @property
    def endpoints(self):
        return [member.endpoint for member in self.members]

    @property
    def endpoint(self):
        """All endpoints, as a value of --endpoints."""
        return ",".join(self.endpoints)

    def create(self, directory=None):
        """Creates the initial members without starting them, so that a test can change their commands or files first."""
        ports = [_member_ports() for _ in range(self.size)]
        peers = ",".join(f"m{i}=http://127.0.0.1:{peer}" for i, (_, peer, _) in enumerate(ports))
        self.members = []
        for i in range(self.size):
            self.new_member(f"m{i}", self.binaries[i], ports[i], peers, directory)
        return self

    def new_member(self, name, binary, ports=None, peers="", directory=None):
        """Appends a member that is neither started nor announced to the others."""
        # etcd 3.4 has no --snapshot-catchup-entries, and always keeps 5000.
        flags = [flag for flag in self.flags if not ("catchup" in str(flag) and binary.samefile(server_binary(ETCD_34)))]
        member = Member(binary, name, ports or _member_ports(), peers, directory or self.directory, flags, self.tls)
        self.members.append(member)
        self._on_member(member)
        return member

    def start(self):
        """Starts the members and waits until they are healthy. Creates them first if there are none."""
        if self.members:
            start_together(*self.members)
            return self
        for attempt in range(5):
            try:
                start_together(*self.create(self.directory / f"etcd-{attempt}"))
                return self
            except AddressInUse:
                self._stop_members()
            except BaseException:
                self._stop_members()
                raise
        raise StartError("no free ports found for etcd in five attempts")

    def _stop_members(self):
        for member in self.members:
            member.kill()  # how etcd shuts down is not under test, and a cluster of three takes seconds for it

    def stop(self):
        self._stop_members()
        if self._own_directory:
            shutil.rmtree(self.directory, ignore_errors=True)

    def logs(self):
        return "\n".join(f"==== {member.name}\n{tail(member.log())}" for member in self.members)

    def __enter__(self):
        return self.start()

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print(self.logs(), file=sys.stderr)
        self.stop()

    def running(self):
        return [member for member in self.members if member.alive()]

    # The remaining methods call the members without a certificate or a user.

    @staticmethod
    def _ctl(server, *words):
        return try_ctl(server, "--command-timeout=10s", *words, timeout_s=30)

    def status(self, member):
        code, out, _ = self._ctl(member, "endpoint", "status", "-w", "json")
        return json.loads(out)[0]["Status"] if code == 0 else None

    def id_of(self, member):
        return f"{self.status(member)['header']['member_id']:x}"

    def leader(self):
        """Waits until the running members agree on a leader, and returns it."""
        def agreed():
            statuses = [status for status in map(self.status, self.running()) if status]
            leaders = {status.get("leader", 0) for status in statuses}
            if len(leaders) != 1 or 0 in leaders:
                return None
            return next((member for member, status in zip(self.running(), statuses)
                         if status["header"]["member_id"] in leaders), None)
        return wait_for(agreed, "one leader")

    def followers(self):
        leader = self.leader()
        return [member for member in self.running() if member is not leader]

    def make_leader(self, member):
        leader = self.leader()
        if leader is not member:
            code, _, err = self._ctl(leader, "move-leader", self.id_of(member))
            assert code == 0, err

    def add(self, name, *flags, through=None, binary=None):
        """Repeats `member add` until the cluster accepts it. Returns the new member, by default Gatehouse's, without starting it."""
        ports = _member_ports()
        through = through or self.running()[0]

        def added():
            code, out, err = self._ctl(through, "member", "add", name, f"--peer-urls=http://127.0.0.1:{ports[1]}", *flags)
            if code != 0 and "unhealthy cluster" in err:
                return None
            assert code == 0, err
            return out
        out = wait_for(added, "the cluster to take a new member")
        member = self.new_member(name, server_binary(binary or OURS), ports, re.search('ETCD_INITIAL_CLUSTER="(.*)"', out)[1])
        member.argv[member.argv.index("--initial-cluster-state") + 1] = "existing"
        member.id = re.search("Member *([0-9a-f]+) added", out)[1]
        return member

    def hashes(self):
        """Waits until the running members have the same revision and compaction. Returns (hash, compaction) for each."""
        def same():
            code, out, _ = self._ctl(",".join(member.endpoint for member in self.running()), "endpoint", "hashkv", "-w", "json")
            if code != 0:
                return None
            responses = [each["HashKV"] for each in json.loads(out)]
            if len({(each["header"]["revision"], each.get("compact_revision", 0)) for each in responses}) != 1:
                return None
            return [(each["hash"], each.get("compact_revision", 0)) for each in responses]
        return wait_for(same, "the members to be at one revision")

    def assert_same(self):
        hashes = self.hashes()
        assert len(set(hashes)) == 1, hashes


class Proxy(Daemon):
    """gatehouse-proxy, or with GATEHOUSE_PROXY another program that takes `grpc-proxy start` and its flags."""

    READY = "started gRPC proxy"

    def __init__(self, endpoints, command=None, directory=None, flags=()):
        given = os.environ.get("GATEHOUSE_PROXY")
        self.command = shlex.split(given) if given else [str(command or _our_member().with_name("gatehouse-proxy"))]
        self.upstream = list(endpoints)
        self.flags = list(flags)
        self._own_directory = directory is None
        super().__init__("proxy", [], directory or tempfile.mkdtemp(prefix="gatehouse-proxy-"))
        self.port = None

    @property
    def endpoint(self):
        return f"127.0.0.1:{self.port}"

    @property
    def url(self):
        return f"http://{self.endpoint}"

    @property
    def endpoints(self):
        return [self.endpoint]

    def start(self):
        for _ in range(5):
            self.port = self.port or free_port()
            self.argv = [*self.command, "grpc-proxy", "start", "--endpoints=" + ",".join(self.upstream),
                         f"--listen-addr={self.endpoint}", "--advertise-client-url=", *self.flags]
            self.spawn()
            try:
                wait_for(lambda: self.check_alive() and self.READY in self.log(), "the proxy to serve")
                return self
            except AddressInUse:
                self.port = None
            except BaseException:
                self.kill()
                raise
        raise StartError("no free port found for the proxy in five attempts")

    def __enter__(self):
        return self.start()

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print(f"==== proxy\n{tail(self.log())}", file=sys.stderr)
        self.stop()
        if self._own_directory:
            shutil.rmtree(self.directory, ignore_errors=True)


def tail(text, lines=15):
    return "\n".join(text.splitlines()[-lines:])
