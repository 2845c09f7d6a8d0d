"""Queries for the latency and the errors of requests. They count the same requests as the alerts."""

from model import own_labels

SERVER_ERRORS = "Unknown|DeadlineExceeded|ResourceExhausted|FailedPrecondition|Internal|Unavailable|DataLoss"
SLOW_BY_DESIGN = "Lock|Campaign|Authenticate|Defragment|Hash|HashKV"


def server_errors(selector: str) -> str:
    """etcd before 3.7 counts each keep-alive stream that its client closes as Unavailable, so those are omitted."""
    errors, closed = (f"rate(grpc_server_handled_total{{{selector},{matchers}}}[$__rate_interval])" for matchers in (
        f'grpc_code=~"{SERVER_ERRORS}"', 'grpc_method="LeaseKeepAlive",grpc_code="Unavailable"'))
    return f"{errors} unless ({closed} unless on (job, instance) gatehouse_build_info{{{selector}}})"


def error_share(selector: str) -> str:
    """For each job, the highest share of server errors of any method on any instance."""
    by = "sum by (job, instance, grpc_service, grpc_method)"
    calls = f"{by} (rate(grpc_server_handled_total{{{selector}}}[$__rate_interval]))"
    return f"max by (job) ({by} ({server_errors(selector)}) / ({calls} > 0) or 0 * {calls})"


def rest_error_share(selector: str) -> str:
    """For each job, the highest share of server errors on any proxy."""
    errors, requests = (f"sum by (job, instance) (rate(gatehouse_proxy_rest_requests_total{{{matchers}}}[$__rate_interval]))"
                        for matchers in (f'{selector},code=~"5.."', selector))
    return f"max by (job) ({errors} / ({requests} > 0) or 0 * {requests})"


def upstream_p99_latency(selector: str) -> str:
    """By job and member, as the proxies measure it."""
    buckets = f"rate(gatehouse_proxy_upstream_request_duration_seconds_bucket{{{selector}}}[$__rate_interval])"
    return f"histogram_quantile(0.99, sum by (job, endpoint, le) ({own_labels(buckets, 'endpoint')}))"


def p99_latency(selector: str, by: str) -> str:
    """By method and the labels `by`. Without --metrics=extensive, etcd has at most a histogram of its own, by request type."""
    grpc = (f'rate(grpc_server_handling_seconds_bucket{{{selector},grpc_type="unary",grpc_method!~"{SLOW_BY_DESIGN}"}}'
            "[$__rate_interval])")
    own = f'rate(etcd_server_request_duration_seconds_bucket{{{selector},type=~"Range|Put|DeleteRange|Txn"}}[$__rate_interval])'
    return (f"histogram_quantile(0.99, sum by ({by}, grpc_method, le) "
            f'({grpc} or on (job, instance) label_replace({own}, "grpc_method", "$1", "type", "(.*)")))')
