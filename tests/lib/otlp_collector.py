"""A collector of OpenTelemetry spans, over gRPC and over HTTP, that keeps what it is sent. Facts of the messages:
opentelemetry-proto, trace/v1/trace.proto."""

import concurrent.futures
import http.server
import threading

import grpc

from tests.lib.etcd_grpc import fields, message, one

EXPORT = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
SERVER = 2  # SpanKind
ERROR = 2  # Status.StatusCode
REMOTE = 0x300  # Span.flags: the parent is another process's


def _attributes(key_values):
    found = {}
    for each in map(fields, key_values):
        value = fields(one(each, 2, b""))
        found[one(each, 1).decode()] = one(value, 3) if 3 in value else one(value, 1, b"").decode()
    return found


class Span:
    def __init__(self, data, resource, scope):
        found = fields(data)
        self.resource = resource
        self.scope = scope
        self.trace_id = one(found, 1).hex()
        self.span_id = one(found, 2).hex()
        self.trace_state = one(found, 3, b"").decode()
        self.parent_id = one(found, 4, b"").hex()
        self.name = one(found, 5).decode()
        self.kind = one(found, 6)
        self.start_ns = one(found, 7)
        self.end_ns = one(found, 8)
        self.attributes = _attributes(found.get(9, []))
        self.failed = one(fields(one(found, 15, b"")), 3) == ERROR
        self.flags = one(found, 16)

    def __repr__(self):
        return f"{self.name} {self.trace_id}/{self.parent_id or 'root'}/{self.span_id} {self.attributes}"


class Collector:
    """Spans in the order of their arrival. Ends with stop()."""

    def __init__(self):
        self.spans = []
        self.batches = []  # the size of each
        self._lock = threading.Lock()

    def take(self, request):
        with self._lock:
            self.batches.append(0)
            for resource_spans in map(fields, fields(request).get(1, [])):
                resource = _attributes(fields(one(resource_spans, 1, b"")).get(1, []))
                for scope_spans in map(fields, resource_spans.get(2, [])):
                    scope = one(fields(one(scope_spans, 1, b"")), 1, b"").decode()
                    for span in scope_spans.get(2, []):
                        self.spans.append(Span(span, resource, scope))
                        self.batches[-1] += 1

    def named(self, name, trace_id=None):
        with self._lock:
            return [span for span in self.spans if span.name == name and trace_id in (None, span.trace_id)]


class GrpcCollector(Collector):
    def __init__(self, port):
        super().__init__()
        self.address = f"127.0.0.1:{port}"
        self.refuse = 0  # so many spans of each batch
        self.exhausted = 0  # so many batches get RESOURCE_EXHAUSTED
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
        handler = grpc.unary_unary_rpc_method_handler(self._export)
        service, method = EXPORT[1:].split("/")
        self._server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service, {method: handler})])
        assert self._server.add_insecure_port(self.address) == port
        self._server.start()

    def _export(self, request, context):
        if self.exhausted:
            self.exhausted -= 1
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "too large")
        self.take(request)
        return message(f1=message(f1=self.refuse, f2="too many")) if self.refuse else b""

    def stop(self):
        self._server.stop(None).wait()


class HttpCollector(Collector):
    def __init__(self, port):
        super().__init__()
        collector = self
        self.address = f"http://127.0.0.1:{port}"
        self.requests = []  # (path, content type)
        self.status = 200

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                collector.requests.append((self.path, self.headers["Content-Type"]))
                if collector.status == 200:
                    collector.take(body)
                self.send_response(collector.status)
                self.send_header("Content-Type", "application/x-protobuf")
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def stop(self):
        self._server.shutdown()
        self._server.server_close()
