"""A small S3 and STS server for tests: one bucket in memory, short listing pages, and faults on demand. It does not check
signatures; tests/e2e/backup_s3_test.py does that with real servers and botocore."""

import contextlib
import http.server
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

PAGE_KEYS = 3


class S3Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, bucket="backups", address=("127.0.0.1", 0)):
        super().__init__(address, Handler)
        self.bucket = bucket
        self.objects = {}
        self.put_headers = []
        self.requests = []  # (method, key)
        self.connections = 0
        self.latency_s = 0
        self.page_keys = PAGE_KEYS
        # Called with the handler and the body. Returns None, or a response; status 0 closes the connection instead.
        self.fault = lambda request, body: None
        self.web_tokens = []  # received by STS, which issues "session-TOKEN"
        self.session_lifetime_s = 3600
        self.full = False
        self.responding = threading.Event()  # requests hang while it is clear
        self.responding.set()
        self.environment = {"AWS_ENDPOINT_URL_S3": f"http://{address[0]}:{self.server_port}",
                            "AWS_ACCESS_KEY_ID": "test-key", "AWS_SECRET_ACCESS_KEY": "test-secret", "AWS_SESSION_TOKEN": ""}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.responding.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections += 1
        with contextlib.suppress(ConnectionError):
            super().handle()

    def respond(self):
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        self.server.responding.wait()
        time.sleep(self.server.latency_s)
        status, content = self.execute(body) if len(body) == length else error(400, "IncompleteBody")
        if status == 0 or self.server.fileno() < 0:
            self.close_connection = True
            return
        self.send_response(status)
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def execute(self, body):
        url = urllib.parse.urlsplit(self.path)
        bucket, _, key = urllib.parse.unquote(url.path[1:]).partition("/")
        objects = self.server.objects
        self.server.requests.append((self.command, key))
        if response := self.server.fault(self, body):
            return response
        if self.command == "POST":
            return self.assume_role(dict(urllib.parse.parse_qsl(body.decode())))
        if bucket != self.server.bucket:
            return error(404, "NoSuchBucket")
        if self.command == "PUT":
            if self.server.full:
                return error(507, "StorageFull")
            objects[key] = body
            self.server.put_headers.append(self.headers)
            return 200, b""
        if self.command == "DELETE":
            objects.pop(key, None)
            return 204, b""
        if not key:
            return 200, listing(dict(objects), dict(urllib.parse.parse_qsl(url.query)), self.server.page_keys)
        if key not in objects:
            return error(404, "NoSuchKey")
        first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
        part = objects[key][first:last + 1]
        return (206, part) if part else error(416, "InvalidRange")

    def assume_role(self, form):
        action = form["Action"]
        if action != "AssumeRoleWithWebIdentity" or not {"RoleArn", "RoleSessionName", "Version"} <= set(form):
            return error(400, "ValidationError")
        self.server.web_tokens.append(form["WebIdentityToken"])
        expiration = time.strftime("%FT%TZ", time.gmtime(time.time() + self.server.session_lifetime_s))
        return 200, (f"<{action}Response><{action}Result><Credentials><AccessKeyId>test-key</AccessKeyId>"
                     f"<SecretAccessKey>test-secret</SecretAccessKey><SessionToken>session-{form['WebIdentityToken']}</SessionToken>"
                     f"<Expiration>{expiration}</Expiration></Credentials></{action}Result></{action}Response>").encode()

    def log_message(self, *unused):
        pass


def error(status, code):
    return status, f"<Error><Code>{code}</Code></Error>".encode()


def listing(objects, query, page_keys):
    prefix = query.get("prefix", "")
    children = {prefix + "".join(key[len(prefix):].partition("/")[:2]) for key in objects if key.startswith(prefix)}
    names = sorted(name for name in children if name > query.get("continuation-token", query.get("start-after", "")))
    xml = "".join(f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>" if name.endswith("/") else
                  f"<Contents><Key>{escape(name)}</Key><Size>{len(objects[name])}</Size></Contents>"
                  for name in names[:page_keys])
    if len(names) > page_keys:
        xml += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{escape(names[page_keys - 1])}</NextContinuationToken>"
    return f"<ListBucketResult>{xml}</ListBucketResult>".encode()
