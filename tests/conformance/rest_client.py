"""What a session by curl and WebSocket is made of: requests, streams, and what is compared of their answers."""

import json
import re
import subprocess

from tests.conformance.background import STEP_TIMEOUT_S, Background
from tests.conformance.transcript import ABSENT
from tests.lib import cluster, websocket

COMPARED_HEADERS = ("content-type", "grpc-metadata-content-type", "allow", "access-control-allow-origin",
                    "access-control-allow-methods", "access-control-allow-headers", "www-authenticate", "location")

# Etcd may answer over HTTP/2 before it has the body, to a redirect say: curl 7.88 then now and then breaks its own request
# off, and has no answer.
CURL_HTTP2_STREAM = 92
EARLY_ANSWER_TRIES = 10


class Rest:
    def __init__(self, target):
        self.target = target

    def url(self, path):
        if not self.target.serves_v3alpha and path.startswith("/v3alpha/"):
            path = path.replace("/v3alpha/", "/v3/", 1)
        return self.target.url + path

    def curl(self):
        """Over TLS curl speaks HTTP/2, in clear text HTTP/1.1."""
        tls = self.target.tls
        secure = ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key] if tls else []
        return ["curl", "-sS", "--noproxy", "*", "--max-time", str(STEP_TIMEOUT_S), *secure]

    def call(self, path, body=None, headers=(), method=None, raw=None):
        """One request. `body` is sent as JSON, `raw` as it is. Returns the outcome without recording it."""
        head = self.target.directory / "head"
        self.target.settle()
        argv = [*self.curl(), "-D", head, "-H", "Expect:"]
        if method == "HEAD":
            argv.append("-I")
        elif method:
            argv += ["-X", method]
        for header in headers:
            argv += ["-H", header]
        data = raw if raw is not None else json.dumps(body) if body is not None else None
        if data is not None:
            argv += ["--data-binary", "@-"]
        for _ in range(EARLY_ANSWER_TRIES):
            done = subprocess.run([*argv, self.url(path)], input=(data or "").encode(), capture_output=True,
                                  timeout=2 * STEP_TIMEOUT_S)
            if self.target.ours or done.returncode != CURL_HTTP2_STREAM:
                break
        if done.returncode != 0:
            return {"curl": done.returncode, "error": done.stderr.decode("utf-8", "replace")}
        return parse_response(head.read_bytes(), done.stdout if method != "HEAD" else b"")

    def __call__(self, path, body=None, *, name=None, tidy=None, **options):
        """One request, recorded. `name` replaces the body in the step's name; `tidy` changes what is compared."""
        outcome = self.call(path, body, **options)
        what = name if name is not None else json.dumps(body) if body is not None else ""
        self.target.record(f"{options.get('method') or 'POST'} {path} {what}", tidy(outcome) if tidy else outcome)
        return outcome.get("body")

    def metrics_port(self, path, tidy=None):
        """A GET on the first member's --listen-metrics-urls, recorded."""
        answer = cluster.http_get(self.target.etcd.members[0].health_port, path)
        outcome = {"status": answer[0], "body": answer[1].decode("utf-8", "replace")} if answer else {}
        self.target.record(f"GET {path} on the metrics port", tidy(outcome) if tidy else outcome)

    def stream(self, path, *requests, headers=()):
        return Stream(self, path, requests, headers)


class Stream:
    """A streaming answer, read until it holds what is waited for."""

    def __init__(self, rest, path, requests, headers):
        self.rest = rest
        rest.target.settle()
        self.name = f"{path} {' '.join(map(json.dumps, requests))}"
        self.head = rest.target.directory / f"head-{len(rest.target.transcript.steps)}"
        argv = [*rest.curl(), "-N", "-D", str(self.head), "-d", "\n".join(map(json.dumps, requests)), rest.url(path)]
        for header in headers:
            argv += ["-H", header]
        self.background = Background(argv, rest.target.directory)

    def wait(self, enough):
        """Waits until enough(messages) holds."""
        self.background.wait_lines(lambda lines: enough([json.loads(line) for line in lines]))
        return self

    def end(self, tidy=lambda messages: messages):
        outcome = self.background.end()
        messages = [modern_stream_error(json.loads(line)) for line in self.background.lines]
        head = parse_response(self.head.read_bytes() if self.head.exists() else b"")
        self.rest.target.record(f"stream {self.name}", {"stayed": outcome["stayed"], **head, "lines": tidy(messages)})
        return messages


class Socket:
    """A WebSocket on one of the paths: what was said and what came back, recorded at its end."""

    def __init__(self, rest, path, headers=(), name=""):
        self.target, self.name, self.messages = rest.target, f"{name} {path}".lstrip(), []
        self.target.settle()
        context = self.target.tls.client_context() if self.target.tls else None
        self.socket = websocket.WebSocket(int(self.target.url.rpartition(":")[2]), path, headers, STEP_TIMEOUT_S, context)

    def ask(self, body, answers=1, **options):
        """Sends `body` and waits for so many messages."""
        text = json.dumps(body)
        self.name += " " + text
        self.socket.send(text, **options)
        return self.wait(answers)

    def wait(self, answers):
        for _ in range(answers):
            message = self.socket.receive_text()
            if message is None:
                break
            self.messages.append(modern_stream_error(json.loads(message)))
        return self

    def end(self, tidy=lambda messages: messages, closes=False):
        """`closes`: the server ends it."""
        outcome = {"messages": tidy(self.messages)}
        protocol = re.search(r"(?im)^sec-websocket-protocol: (.*?)\r$", self.socket.head)
        outcome["protocol"] = protocol[1] if protocol else ABSENT
        if closes:
            outcome["more"] = self.socket.receive_text()
        self.socket.close()
        self.target.record(f"websocket {self.name}", outcome)


def ask_once(rest, path, body, headers=(), name="", **options):
    """A unary method over a WebSocket, which ends with the answer."""
    if "websocket-unary" not in rest.target.skip:
        Socket(rest, path, headers, name).ask(body, **options).end(closes=True)


def parse_response(head, body=None):
    """What curl wrote: status, the headers that are compared, and the body as JSON, lines of JSON, or text."""
    head = re.sub(rb"^(HTTP/[0-9.]+ 1\d\d.*?\r\n\r\n)+", b"", head, flags=re.DOTALL)
    lines = head.decode("latin-1").split("\r\n")
    status = lines[0].split(" ")
    outcome = {"status": int(status[1]) if len(status) > 1 else 0}
    for line in lines[1:]:
        key, _, value = line.partition(":")
        if key.lower() in COMPARED_HEADERS:
            outcome[key.lower()] = value.strip()
    if body is None:
        return outcome
    text = outcome["body"] = body.decode("utf-8", "replace")
    rows = text.splitlines()
    try:
        outcome["body"] = json.loads(text)
    except ValueError:
        if len(rows) > 1 and all(row.startswith("{") for row in rows):
            outcome["body"] = [json.loads(row) for row in rows]
    if isinstance(outcome["body"], dict):
        outcome["body"] = modern_stream_error(outcome["body"])
    return outcome


def modern_stream_error(message):
    """Etcd 3.4 reports the end of a stream as {"error":{"grpc_code":…,"http_code":…,"message":…,"http_status":…}}, 3.7
    as {"error":{"code":…,"message":…}}, ours as both in one: all as 3.7."""
    error = message.get("error")
    if isinstance(error, dict) and "grpc_code" in error:
        return {"error": {"code": error["grpc_code"], "message": error["message"]}}
    return message
