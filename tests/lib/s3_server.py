"""A small S3 server for tests: one bucket in memory, short listing pages, and faults on demand. It does not check
signatures; tests/e2e/backup_s3_test.py does that with a real server."""

import contextlib
import http.server
import threading
import urllib.parse
from xml.sax.saxutils import escape

PAGE_KEYS = 3


class S3Server(http.server.ThreadingHTTPServer):
    def __init__(self, bucket="backups", address=("127.0.0.1", 0)):
        super().__init__(address, Handler)
        self.bucket = bucket
        self.objects = {}
        self.put_headers = []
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
    def respond(self):
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        self.server.responding.wait()
        status, content = self.execute(body) if len(body) == length else error(400, "IncompleteBody")
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("content-length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = respond

    def execute(self, body):
        url = urllib.parse.urlsplit(self.path)
        bucket, _, key = urllib.parse.unquote(url.path[1:]).partition("/")
        objects = self.server.objects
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
            return 200, listing(dict(objects), dict(urllib.parse.parse_qsl(url.query)))
        if key not in objects:
            return error(404, "NoSuchKey")
        first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
        part = objects[key][first:last + 1]
        return (206, part) if part else error(416, "InvalidRange")

    def log_message(self, *unused):
        pass


def error(status, code):
    return status, f"<Error><Code>{code}</Code></Error>".encode()


def listing(objects, query):
    prefix = query.get("prefix", "")
    children = {prefix + "".join(key[len(prefix):].partition("/")[:2]) for key in objects if key.startswith(prefix)}
    names = sorted(name for name in children if name > query.get("continuation-token", ""))
    xml = "".join(f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>" if name.endswith("/") else
                  f"<Contents><Key>{escape(name)}</Key><Size>{len(objects[name])}</Size></Contents>"
                  for name in names[:PAGE_KEYS])
    if len(names) > PAGE_KEYS:
        xml += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{escape(names[PAGE_KEYS - 1])}</NextContinuationToken>"
    return f"<ListBucketResult>{xml}</ListBucketResult>".encode()
