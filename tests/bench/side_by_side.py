"""What the comparisons of this directory share: rounds that alternate between servers, their CPU time, medians, results.md.

A round measures every server once, one right after the other, so that what else the machine does falls on all alike;
numbers are medians over rounds, ratios the medians of the ratios within a round.
"""

import argparse
import ctypes
import datetime
import json
import os
import pathlib
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Mapping, Sequence

from tests.bench import paired, publish
from tests.lib import certificates, cluster

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUSY_CORES = 0.25
CLOCK_TICKS = os.sysconf("SC_CLK_TCK")
MIN_ROUNDS = 5
WARM_UP_MS = 300
OURS = "Gatehouse"
_measured_commits: set[str] = set()


def cores_in_use(seconds: float = 0.5) -> float:
    """Now. The load average would still tell of the measurement before."""
    def ticks() -> int:
        user, nice, system, _, _, irq, softirq = map(int, pathlib.Path("/proc/stat").read_text().split()[1:8])
        return user + nice + system + irq + softirq
    before = ticks()
    time.sleep(seconds)
    return (ticks() - before) / CLOCK_TICKS / seconds


IN_USE_WHEN_BEGUN = cores_in_use()


class Load:
    """One shape of load: `connections` x `streams` of h2load."""

    def __init__(self, connections, streams):
        self.connections, self.streams = connections, streams
        self.name = f"{connections} x {streams}"


SHAPES = [Load(16, 16), Load(64, 1)]


class Sample:
    """What one run of h2load against one server gave."""

    def __init__(self, requests, seconds, cpu_s):
        self.rate = requests / seconds
        self.cpu_us = cpu_s * 1e6 / requests


def cpu_seconds(pids):
    """User and system time that the processes have used so far, by their clocks: /proc counts in steps of 10 ms."""
    total = 0.0
    for pid in pids:
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
            raise OSError(error, f"the CPU clock of process {pid}: {os.strerror(error)}")
        total += time.clock_gettime(clock.value)
    return total


def h2load_command(load, requests, url, body):
    return ["h2load", f"-n{requests}", f"-c{load.connections}", f"-m{load.streams}", "-d", str(body),
            "-H", "content-type: application/grpc", "-H", "te: trailers", url]


def h2load(load, requests, url, body, pids):
    """Runs h2load; every request has to succeed, or there is nothing to compare."""
    before = cpu_seconds(pids)
    output = subprocess.run(h2load_command(load, requests, url, body), check=True, stdout=subprocess.PIPE,
                            text=True).stdout
    cpu = cpu_seconds(pids) - before
    finished = re.search(r"finished in ([\d.]+)(us|ms|s|m),", output)
    succeeded = re.search(r"(\d+) succeeded", output)
    if not finished or not succeeded or int(succeeded[1]) != requests:
        raise RuntimeError(f"h2load against {url}: not every request succeeded:\n{output}")
    seconds = float(finished[1]) * {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}[finished[2]]
    return Sample(requests, seconds, cpu)


class Server:
    """One of the servers compared: where it answers and whose CPU counts."""

    def __init__(self, name, url, pids):
        self.name, self.url, self.pids = name, url, list(pids)


def alternate(servers, shapes, body, rounds, seconds, progress):
    """{(shape name, server name): [Sample, ...]}, the k-th sample of every server from the same round."""
    samples = {}
    for load in shapes:
        requests = {}
        for server in servers:  # a warm-up that also tells how many requests fill a round
            warm_up = h2load(load, 20 * load.connections * load.streams, server.url, body, server.pids)
            warm_up = h2load(load, max(2000, int(warm_up.rate / 2)), server.url, body, server.pids)
            requests[server.name] = max(2000, int(warm_up.rate * seconds))
        for number, server in paired.turns(servers, rounds):
            progress(f"{load.name}: round {number} of {rounds}, {server.name}")
            samples.setdefault((load.name, server.name), []).append(
                h2load(load, requests[server.name], server.url, body, server.pids))
    progress(None)
    return samples


def run(options: argparse.Namespace, *words: str) -> dict:
    """The report of a run of gatehouse-bench, in which every request has to succeed."""
    given = {word.partition("=")[0] for word in words}
    warm_up = f"--warm-up={min(WARM_UP_MS, round(options.seconds * 500))}ms"
    defaults = [word for word in (warm_up, f"--duration={options.seconds:g}s") if word.partition("=")[0] not in given]
    tool = [*(["chrt", "--idle", "0"] if options.idle_load else []), options.bin / "gatehouse-bench"]
    with tempfile.NamedTemporaryFile() as file:
        subprocess.run([*tool, *words, *defaults, f"--json={file.name}"], stdout=subprocess.DEVNULL, check=True)
        report = json.load(file)
    if errors := {target["endpoint"]: target["errors"] for target in report["targets"] if target["errors"]}:
        raise RuntimeError(f"not every request of {shlex.join(words)} succeeded: {errors}")
    return report


def tls_flags(tls: certificates.Certificates) -> list[str]:
    return [f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}"]


def load_at(options: argparse.Namespace, url: str, pid: int, *words: str) -> dict[str, float]:
    """The medians of a run at one server."""
    return run(options, *words, f"--endpoint={url}", f"--pid={pid}")["targets"][0]["median"]


def load(options: argparse.Namespace, member: cluster.Member, *words: str) -> dict[str, float]:
    return load_at(options, member.client_url, member.process.pid, *words)


def peer(given: str | None) -> tuple[str, str]:
    """Name and program of what --vs says. An earlier build of ours is named by the commit of the work tree that it lies in."""
    program = cluster.server_binary(given) if given else cluster.oracle_go_bin("newest") / "etcd"
    if program.name == "etcd":
        return "etcd " + first_line(program, "--version").rpartition(" ")[2], str(program)
    commit = subprocess.run(["git", "-C", program.parent, "describe", "--always"], capture_output=True, text=True, check=False)
    return commit.stdout.strip() or program.name, str(program)


def is_etcd(name: str) -> bool:
    """Of a name by peer(). Beside an earlier build a table has another title, so that both can be recorded."""
    return name.startswith("etcd")


def measured(program: str | pathlib.Path) -> str:
    """Returns the path of one of our programs, and notes its commit for the heading of the results."""
    _measured_commits.update(re.findall(r"Git SHA: ([0-9a-f]+|unknown)", subprocess.check_output([program, "--version"], text=True)))
    return str(program)


def shipped(options: argparse.Namespace, name: str = "gatehouse-member") -> str:
    """The static program, if --bin has one."""
    static = options.bin / "static" / name
    if static.exists():
        return measured(static)
    print(f"Note: {static} does not exist; measuring {options.bin / name}.", file=sys.stderr)
    return measured(options.bin / name)


def shipped_directory(options: argparse.Namespace) -> pathlib.Path:
    return pathlib.Path(shipped(options)).parent


def contestants(options: argparse.Namespace) -> dict[str, str]:
    """Programs by name, ours first."""
    return dict([(OURS, shipped(options)), peer(options.vs)])


def row(names: list[str], figures: list[float]) -> str:
    return "| " + " | ".join([*names, *(f"{figure:,.{2 if figure < 1 else 1}f}" for figure in figures)]) + " |"


def table_of_medians(corner: str, columns: Collection[str], members: Collection[str],
                     rows: Mapping[str, Sequence[paired.Costs]]) -> list[str]:
    head = [f"| {corner} | member | {' | '.join(columns)} |", "|---|---|" + "---:|" * len(columns)]
    return head + [row([name, member], [statistics.median(rounds) for rounds in costs])
                   for name, sides in rows.items() for member, costs in zip(members, sides, strict=True)]


def show_progress(text):
    if sys.stderr.isatty():
        print("\r\x1b[K" + (text or ""), end="", file=sys.stderr, flush=True)


def median_of(samples, field):
    return statistics.median(getattr(sample, field) for sample in samples)


def median_ratio(ours, theirs, field):
    return paired.ratio([getattr(one, field) for one in ours], [getattr(one, field) for one in theirs]).median


def table(samples, shapes, servers, base):
    """The rows of a Markdown table; ratios are to the server named `base`."""
    lines = [f"| load | server | requests/s | lowest..highest | x {base} | CPU us a request | x {base} |",
             "|---|---|---:|---:|---:|---:|---:|"]
    for load in shapes:
        reference = samples[(load.name, base)]
        for server in servers:
            mine = samples[(load.name, server.name)]
            rates = [sample.rate for sample in mine]
            lines.append(f"| {load.name} | {server.name} | {median_of(mine, 'rate'):,.0f} | "
                         f"{min(rates):,.0f}..{max(rates):,.0f} | {median_ratio(mine, reference, 'rate'):.2f} | "
                         f"{median_of(mine, 'cpu_us'):.2f} | {median_ratio(mine, reference, 'cpu_us'):.2f} |")
    return lines


def verdict(name, value, wanted, at_least):
    met = value >= wanted if at_least else value <= wanted
    return f"- {name}: {value:.2f}, wanted {'>=' if at_least else '<='} {wanted:.2f}: {'met' if met else 'MISSED'}"


def first_line(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=True).stdout.splitlines()[0].strip()


def package_version(package):
    done = subprocess.run(["dpkg-query", "-W", "-f=${Version}", package], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True, check=False)
    return done.stdout.strip() or "unknown"


def machine():
    model = re.search(r"model name\s*:\s*(.+)", pathlib.Path("/proc/cpuinfo").read_text())
    return f"{os.cpu_count()} cores ({model[1].strip() if model else os.uname().machine}), Linux {os.uname().release}"


def uncommitted(root: pathlib.Path = ROOT) -> str:
    """Git's list of changed files, except for those that --record writes."""
    outputs = (f":!{path}" for path in (publish.RESULTS, *publish.PAGES, *publish.CHARTS))
    return subprocess.check_output(["git", "-C", root, "status", "--porcelain", "--", *outputs], text=True).rstrip()


def require_clean_tree(root: pathlib.Path = ROOT) -> None:
    if changes := uncommitted(root):
        sys.exit(f"Results are recorded only from a clean work tree. Commit these changes and rebuild:\n{changes}")


class RecordAction(argparse.Action):
    """Checks the work tree before anything is measured."""

    def __call__(self, _parser: argparse.ArgumentParser, namespace: argparse.Namespace, *_: object, **__: object) -> None:
        require_clean_tree()
        namespace.record = True


def revision() -> str:
    tree = first_line("git", "-C", str(ROOT), "rev-parse", "--short=9", "HEAD") + ("-dirty" if uncommitted() else "")
    programs = f"programs built from {' and '.join(sorted(_measured_commits))}, " if _measured_commits else ""
    return f"{programs}scripts from {tree}"


def section(title, facts, lines):
    """The text of a section of results.md."""
    command = shlex.join([os.path.relpath(sys.argv[0], ROOT), *sys.argv[1:]])
    head = [f"## {title}", "", f"- `{command}`, {datetime.date.today().isoformat()}, {revision()}",
            f"- {machine()}; cores in use when it began: {IN_USE_WHEN_BEGUN:.2f}"]
    if IN_USE_WHEN_BEGUN > BUSY_CORES:
        head.append("- the machine was busy with other things: of these figures only the CPU a request is worth something")
    return "\n".join([*head, *(f"- {fact}" for fact in facts), "", *lines]) + "\n"


def record(title: str, text: str, root: pathlib.Path = ROOT) -> None:
    """Replaces or appends the section in results.md, without its verdicts, and updates the pages that quote it."""
    results = root / publish.RESULTS
    text = re.sub(r"(?m)^- .*, wanted .*\n", "", text)
    parts = re.split(r"(?m)^(?=## )", results.read_text())
    titles = [part.partition("\n")[0] for part in parts]
    if f"## {title}" in titles:
        parts[titles.index(f"## {title}")] = text
    else:
        parts.append(text)
    results.write_text("\n".join(part.rstrip() + "\n" for part in parts))
    publish.write(root)


def finish(title, facts, lines, write):
    text = section(title, facts, lines)
    print(text)
    if write:
        record(title, text)
        print(f"recorded in {publish.RESULTS}", file=sys.stderr)


def finish_beside(title: str, other: str, facts: list[str], columns: Sequence[str], rows: Mapping[str, Sequence[paired.Costs]],
                  write: bool) -> None:
    """Beside an earlier build only the ratios are told: our own figures and the targets stand beside etcd."""
    finish(f"{title} beside {other}", [*facts, paired.INTERVALS], paired.table_of_costs(other, columns, rows), write)


def need(program):
    if shutil.which(program) is None:
        sys.exit(f"{program} is missing: tests/run installs it (Debian: nghttp2-client)")


def require_program(path):
    if not path.exists():
        sys.exit(f"{path} is missing: cmake --build build/release --target {path.name}")


def add_options(parser, build=True):
    if build:
        parser.add_argument("--bin", type=lambda given: pathlib.Path(given).resolve(), default=ROOT / "build/release/bin",
                            help="where the binaries are (default: build/release/bin)")
    parser.add_argument("--rounds", type=int, default=MIN_ROUNDS, help="alternating rounds (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=10.0, help="length of each round (default: %(default)g)")
    parser.add_argument("--record", action=RecordAction, nargs=0, default=False,
                        help="save the tables in results.md and update docs/reference/performance.md; needs a clean work tree")
    parser.set_defaults(idle_load=False)


def add_idle_load_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--idle-load", action="store_true", help="run gatehouse-bench at idle priority, so that no server waits "
                        "for the core that the load has: for comparing tails on few cores (tests/bench/README.md)")


def add_starts_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--starts", type=int, default=1, help="how often both are started anew for --rounds more: where a "
                        "process's memory and threads land makes it faster or slower for as long as it lives (default: 1)")


def add_peer_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--vs", help="what to compare with: a kind (tests/lib/cluster.py) or a program (default: the newest etcd)")
