#!/usr/bin/env tests/python
"""The v2 keys API: requests and waits with the answers of etcd 3.4.23 (v2_keys/), as a member or a proxy gives them.

    v2_keys_test.py --member KIND [--members N] [--proxy PROGRAM]

KIND: tests/lib/cluster.py; etcd 3.4 itself shows that the tables tell the truth.
"""

import argparse
import contextlib
import http.client
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from tests.lib import cluster, etcd_rest
from tests.lib.v2_client import Client

TABLES = pathlib.Path(__file__).resolve().parent / "v2_keys"
QUIET_S = 0.4  # so long nothing more may come of a wait
SLOW_S = 15  # so much less may be left of a ttl than was asked for


def node_text(node: dict[str, Any], base: int) -> str:
    text: str = node.get("key", "/")
    if node.get("dir") and text != "/":
        text += "/"
    if "value" in node:
        text += "=" + json.dumps(node["value"], ensure_ascii=False)
    if "modifiedIndex" in node:
        text += f" {node['modifiedIndex'] - base}.{node['createdIndex'] - base}"
    if "expiration" in node:
        text += f" ttl{node.get('ttl', 0)}"
    if "nodes" in node:
        text += " [" + ", ".join(node_text(each, base) for each in node["nodes"]) + "]"
    return text


def answer_text(body: bytes, base: int) -> str:
    """An answer in the words of the tables."""
    if not body:
        return "(no body)"
    answer = json.loads(body)
    if "errorCode" in answer:
        return f"E{answer['errorCode']} `{answer['cause']}`"
    text: str = answer["action"]
    if "node" in answer:
        text += " " + node_text(answer["node"], base)
    if "prevNode" in answer:
        text += " was " + node_text(answer["prevNode"], base)
    return text


def with_indexes(text: str, base: int) -> str:
    """{n} as the index it stands for, with 20 digits where it is a name."""
    text = re.sub(r"(?<=/)\{(\d+)\}", lambda found: f"{base + int(found[1]):020}", text)
    return re.sub(r"\{(\d+)\}", lambda found: str(base + int(found[1])), text)


def same(got: str, wanted: str) -> bool:
    """Whether the texts differ in nothing but the time that has passed since a ttl was set."""
    ttl = r"ttl(\d+)"
    if re.sub(ttl, "ttl", got) != re.sub(ttl, "ttl", wanted):
        return False
    pairs = zip(re.findall(ttl, got), re.findall(ttl, wanted))
    return all(int(found) <= int(asked) <= int(found) + (SLOW_S if int(asked) > 1 else 0) for found, asked in pairs)


def read_table(name: str) -> list[tuple[str, list[str]]]:
    """The blocks of a table: lines that are not indented, each with its indented ones."""
    blocks: list[tuple[str, list[str]]] = []
    for line in (TABLES / name).read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        if line.startswith(" "):
            blocks[-1][1].append(line.strip())
        else:
            blocks.append((line, []))
    return blocks


def wanted_text(lines: list[str], ours: bool) -> str | None:
    own = [line.removeprefix("ours: ") for line in lines if line.startswith("ours: ")]
    return own[0] if own and ours else None


def check_requests(client: Client, ours: bool) -> list[str]:
    wrong = []
    base = client.index()
    for request, lines in read_table("requests.txt"):
        if request.startswith("until index "):
            later = base + int(request.split()[-1])
            cluster.wait_for(lambda later=later: client.index() == later, request)
            continue
        status, index, wanted = lines[0].split(" ", 2)
        wanted = wanted_text(lines, ours) or wanted
        request = with_indexes(request, base)
        if wanted == "nothing":
            with contextlib.suppress(TimeoutError):
                wrong.append(f"{request}\n    got {client.ask(request, QUIET_S)}, wanted to wait")
            continue
        got_status, got_index, body = client.ask(request)
        got = f"{got_status} {'zero' if got_index == 0 else got_index - base} {answer_text(body, base)}"
        wanted = f"{status} {index} {with_indexes(wanted, base)}"
        if not same(got, wanted):
            wrong.append(f"{request}\n    got    {got}\n    wanted {wanted}")
    return wrong


def read_events(connection: http.client.HTTPConnection, response: http.client.HTTPResponse,
                quiet_s: float) -> tuple[list[bytes], str]:
    """The lines of a wait until it ends, or until so long nothing came; and which of the two."""
    lines = []
    connection.sock.settimeout(quiet_s)
    try:
        while line := response.readline():
            lines.append(line)
    except TimeoutError:
        return lines, "stays open"
    return lines, "ends"


def check_waits(client: Client, ours: bool) -> list[str]:
    wrong = []
    before = []
    for request, lines in read_table("watches.txt"):
        if request.startswith("before: "):
            before.append(request.removeprefix("before: "))
            continue
        for each in before:
            client.ask(each)
        before = []
        connection, response = client.send(with_indexes(request, client.index()))
        with contextlib.closing(connection):
            base = int(response.headers["X-Etcd-Index"])
            writes = [each for each in lines[0].removeprefix("then:").strip().split("; ") if each]
            for each in writes:
                client.ask(each)
            events, end = read_events(connection, response, cluster.START_TIMEOUT_S if lines[1].endswith("(ends)") else QUIET_S)
        got = f"{'; '.join(answer_text(line, base) for line in events) or 'nothing'} ({end})"
        wanted = wanted_text(lines, ours)
        wanted = f"{wanted} ({lines[1].rpartition(' (')[2]}" if wanted else lines[1]
        if not same(got, wanted):
            wrong.append(f"{request}, then {writes}\n    got    {got}\n    wanted {wanted}")
    return wrong


JSON = "application/json"
URLS = [json.dumps({"peerURLs": [f"http://127.0.0.1:{cluster.free_port()}"]}) for _ in range(2)]  # nobody is there
# (request, body, its type, status, what the answer matches). NEW is the ID of a member that has been added, OLD the URL of one
# that was there.
PATHS = [
    ("GET /v2/machines", "", "", 200, r"http://127\.0\.0\.1:\d+(, http://127\.0\.0\.1:\d+)*"),
    ("GET /v2/members", "", "", 200, r'\{"members":\[\{"id":"[0-9a-f]+","name":"m\d","peerURLs":\["http://.*"\],"clientURLs":\["http://.*"\]\}.*\]\}\s*'),
    ("GET /v2/members/leader", "", "", 200, r'\{"id":"[0-9a-f]+","name":"m\d","peerURLs":\[".*"\],"clientURLs":\[".*"\]\}\s*'),
    ("GET /v2/stats/self", "", "", 200, r'\{"name":"m\d","id":"[0-9a-f]+","state":"State(Leader|Follower)",.*"leaderInfo":\{"leader":"[0-9a-f]+".*\}\s*'),
    ("POST /v2/members", URLS[0], "text/plain", 415, r'\{"message":".*"\}'),
    ("POST /v2/members", "{", JSON, 400, r'\{"message":".*"\}'),
    ("POST /v2/members", '{"peerURLs":["bad"]}', JSON, 400, r'\{"message":".*"\}'),
    ("POST /v2/members", "OLD", JSON, 409, r'\{"message":"membership: peerURL exists"\}'),
    ("POST /v2/members", URLS[0], JSON, 201, r'\{"id":"[0-9a-f]+","name":"","peerURLs":\["http://127\.0\.0\.1:\d+"\],"clientURLs":\[\]\}\s*'),
    ("PUT /v2/members/NEW", URLS[1], JSON, 204, ""),
    ("DELETE /v2/members/NEW", "", "", 204, ""),
    ("DELETE /v2/members/NEW", "", "", 410, r'\{"message":"Member permanently removed: NEW"\}'),
    ("DELETE /v2/members/77", "", "", 404, r'\{"message":"No such member: 77"\}'),
    ("PUT /v2/members/77", URLS[1], JSON, 404, r'\{"message":"No such member: 77"\}'),
    ("DELETE /v2/members/x", "", "", 404, r'\{"message":"No such member: x"\}'),
    ("PATCH /v2/keys/a", "", "", 405, "Method Not Allowed\n"), ("PUT /v2/machines", "", "", 405, "Method Not Allowed\n"),
    ("PATCH /v2/members", "", "", 405, "Method Not Allowed\n"), ("POST /v2/stats/self", "", "", 405, "Method Not Allowed\n"),
    ("GET /v2", "", "", 404, "404 page not found\n"), ("GET /v2/stats", "", "", 404, "404 page not found\n"),
    ("GET /v2/machines/", "", "", 404, "404 page not found\n"), ("GET /v2/keys//a?x=1", "", "", 301, None)]


def check_paths(client: Client, size: int, ours: bool) -> list[str]:
    """What there is beside keys."""
    wrong, new = [], ""
    for request, body, kind, status, pattern in PATHS:
        if size == 1 and ("NEW" in request or status in (201, 409)):
            continue  # a second voter that never starts would leave the first without a majority
        method, path = request.replace("NEW", new).split(" ")
        if body == "OLD":
            old = ask_v3(client, "cluster/member/list", {})["members"][0]["peerURLs"]
            body = json.dumps({"peerURLs": old})
        if status == 410 and ours:
            status, pattern = 404, r'\{"message":"No such member: NEW"\}'  # v3 does not tell the two apart
        connection = http.client.HTTPConnection(client.endpoint, timeout=30)
        with contextlib.closing(connection):
            connection.request(method, path, body or None, {"Content-Type": kind} if kind else {})
            answer = connection.getresponse()
            text = answer.read().decode()
        if status == 201 and answer.status == 201:
            new = json.loads(text)["id"]
        allow = sorted((answer.headers.get("Allow") or "").replace(" ", "").split(","))
        listed = {"/v2/keys/a": "HEAD,GET,PUT,POST,DELETE", "/v2/machines": "GET,HEAD", "/v2/members": "GET,POST,DELETE,PUT", "/v2/stats/self": "GET"}
        # 301 sends no form on; ours is etcd 3.7's answer.
        good = (answer.status == status or (status, answer.status) == (301, 307)) and (pattern is None or re.fullmatch(pattern.replace("NEW", new), text, re.DOTALL))
        if status == 405:
            good = good and allow == sorted(listed[path].split(","))
        if status == 301:
            good = good and answer.headers.get("Location") == "/v2/keys/a?x=1"
        if not good:
            wrong.append(f"{request} {body}\n    got    {answer.status} {text!r} {dict(answer.headers)}\n    wanted {status} {pattern!r}")
    return wrong


def ask_v3(client: Client, path: str, request: dict[str, Any]) -> dict[str, Any]:
    return json.loads(etcd_rest.request(client, "POST", f"/v3/{path}?encoding=text", request, timeout_s=30).data)


def check_shared_store(client: Client) -> list[str]:
    """What clients of v3 and v2 see of each other."""
    wrong = []

    def expect(what: str, got: object, wanted: object) -> None:
        if got != wanted:
            wrong.append(f"{what}\n    got    {got}\n    wanted {wanted}")

    start = client.index()
    connection, response = client.send("GET /shared?wait=true&recursive=true")
    with contextlib.closing(connection):
        ask_v3(client, "kv/put", {"key": "/v2/shared/a", "value": "1"})
        expect("a put of v3, as an event", answer_text(response.read(), start), 'set /shared/a="1" 1.1')
    for key in ("/v2/shared.b", "/v2/shared0", "/v2/shared-"):
        ask_v3(client, "kv/put", {"key": key, "value": "sibling"})
    expect("keys of v3, listed", answer_text(client.ask("GET /shared")[2], start), 'get /shared/ 1.1 [/shared/a="1" 1.1]')
    client.ask("PUT /shared/b < value=2")
    got = ask_v3(client, "kv/range", {"key": "/v2/shared/b"})["kvs"][0]["value"]
    expect("a key of v2, read by v3", got, "2")
    client.ask("DELETE /shared?recursive=true")
    left = ask_v3(client, "kv/range", {"key": "/v2/shared", "range_end": "/v2/sharee", "keys_only": True}).get("kvs", [])
    expect("siblings after a deletion", [each["key"] for each in left], ["/v2/shared-", "/v2/shared.b", "/v2/shared0"])

    now = client.index()
    ask_v3(client, "kv/compaction", {"revision": str(now)})
    expect("a wait for what is compacted", answer_text(client.ask(f"GET /shared?wait=true&waitIndex={start + 1}")[2], 0),
           f"E401 `the requested history has been cleared [{now + 1}/{start + 1}]`")
    return wrong


def lease_id(path: str, ends_ms: int) -> int:
    """As in etcd/v2keys/lifetime.h."""
    ticks = ends_ms - 1_577_836_800_000
    crc = 0xFFFFFFFF
    for byte in path.encode() + ticks.to_bytes(8, "little"):
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return ticks << 22 | ~crc & (1 << 22) - 1


def check_wrong_clocks(client: Client) -> list[str]:
    """Nodes as a server writes them whose clock is a day behind or ahead."""
    def write(key: str, ttl_s: int, skew_days: int) -> None:
        lease = str(lease_id(key.rstrip("/"), int(time.time() + ttl_s + skew_days * 86400) * 1000))
        ask_v3(client, "lease/grant", {"ID": lease, "TTL": ttl_s + 10})
        ask_v3(client, "kv/put", {"key": "/v2" + key, "value": "", "lease": lease})

    write("/clock/lock", 1000, -1)
    write("/clock/file", 1, -1)
    write("/clock/directory/", 1, +1)
    client.ask("PUT /clock/directory/a < value=1")
    cluster.wait_for(lambda: client.ask("GET /clock/file")[0] == 404, "a file to expire")
    if b"expiration" not in client.ask("GET /clock/lock")[2]:
        return ["a writer's slow clock has made a key expire early"]
    cluster.wait_for(lambda: client.ask("GET /clock/directory/a")[0] == 404, "a directory to expire with its contents")
    return []


# With the etcdctl of 3.4 in its v2 mode.
ETCDCTL = [("mk /ctl/a 1", "1"), ("mk /ctl/a 2", "Error:  105: Key already exists (/ctl/a) [INDEX]"), ("set /ctl/a 2", "2"),
           ("set --swap-with-value 9 /ctl/a 3", "Error:  101: Compare failed ([9 != 2]) [INDEX]"), ("update /ctl/a 4", "4"),
           ("get /ctl/a", "4"), ("mkdir /ctl/d", ""), ("setdir /ctl/e", ""), ("set --ttl 100 /ctl/e/f 5", "5"),
           ("ls -r --sort /ctl", "/ctl/a\n/ctl/d\n/ctl/e\n/ctl/e/f"), ("rmdir /ctl/e", "Error:  108: Directory not empty (/ctl/e) [INDEX]"),
           ("rm -r /ctl", ""), ("get /ctl", "Error:  100: Key not found (/ctl) [INDEX]"), ("cluster-health", "cluster is healthy")]


def check_etcdctl(client: Client, of_proxy: bool) -> list[str]:
    wrong = []
    for words, wanted in ETCDCTL:
        if words == "cluster-health" and of_proxy:
            continue  # asks the members themselves
        done = subprocess.run([cluster.oracle_bin() / "etcdctl", f"--endpoints=http://{client.endpoint}", "--no-sync",
                               *words.split()],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30, check=False,
                              env={**os.environ, "ETCDCTL_API": "2"})
        got = re.sub(r"\[\d+\]$", "[INDEX]", done.stdout.strip())
        if words == "cluster-health":
            got = got.splitlines()[-1]
        if got != wanted:
            wrong.append(f"etcdctl {words}\n    got    {got}\n    wanted {wanted}")
    return wrong


@contextlib.contextmanager
def served(options: argparse.Namespace, work: pathlib.Path) -> Iterator[tuple[list[str], bool]]:
    """The endpoints that serve v2, and whether ours do."""
    ours = cluster.kind_of(options.member) == cluster.OURS
    flags = ["--unsafe-no-fsync"]
    if not options.proxy:
        flags.append("--enable-v2")
    with cluster.EtcdCluster(options.members, work / "members", flags, kind=options.member) as members:
        if not options.proxy:
            yield members.endpoints, ours
            return
        with cluster.Proxy(members.endpoints, options.proxy, work / "proxy", ["--enable-v2"]) as proxy:
            yield [proxy.endpoint], True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", default=cluster.OURS)
    parser.add_argument("--members", type=int, default=1)
    parser.add_argument("--proxy", type=pathlib.Path)
    options = parser.parse_args()
    with (tempfile.TemporaryDirectory(prefix="gatehouse-v2-keys-") as directory,
          served(options, pathlib.Path(directory)) as (endpoints, ours)):
        client = Client(endpoints[-1])
        wrong = check_requests(client, ours) + check_waits(client, ours) + check_etcdctl(client, bool(options.proxy))
        if not options.proxy:
            wrong += check_paths(client, options.members, ours)
        if ours:
            wrong += check_shared_store(client) + check_wrong_clocks(client)
    for each in wrong:
        print(each, file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
