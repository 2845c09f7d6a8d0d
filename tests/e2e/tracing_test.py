#!/usr/bin/env tests/python
"""Spans of members and proxies, as a collector gets them.    tracing_test.py [--proxy PROGRAM] [TEST]"""

import time

from tests.e2e import support
from tests.e2e.support import Case, total
from tests.lib import cluster, etcd_grpc, otlp_collector
from tests.lib.cluster import wait_for

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
PARENT = "00f067aa0ba902b7"
ALL = "--distributed-tracing-sampling-rate=1000000"
PUT = "etcdserverpb.KV/Put"
RANGE = "etcdserverpb.KV/Range"
QUIET_S = 3.0  # for what must not come: three times the delay of a batch


def sampled(flag="01"):
    return [("traceparent", f"00-{TRACE}-{PARENT}-{flag}")]


def flags_for(collector, *more):
    return ["--enable-distributed-tracing", f"--distributed-tracing-address={collector.address}", *more]


class Tracing(Case):
    def collector(self, kind=otlp_collector.GrpcCollector):
        collector = kind(cluster.free_port())
        self.addCleanup(collector.stop)
        return collector

    def member(self, *flags, kind=cluster.OURS):
        try:
            one = cluster.EtcdCluster(1, self.scratch(), flags, kind=kind)
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        self.addCleanup(one.stop)
        return one.start()

    def client(self, endpoint, metadata=()):
        client = etcd_grpc.Client(endpoint, metadata)
        self.addCleanup(client.close)
        return client

    def span(self, collector, name, trace_id=TRACE):
        wait_for(lambda: collector.named(name, trace_id), f"a span {name}")
        found = collector.named(name, trace_id)
        self.assertEqual(len(found), 1, found)
        return found[0]

    def test_a_member_tells_what_etcd_tells(self):
        spans = {}
        for kind in (cluster.ETCD_37, cluster.OURS):
            collector = self.collector()
            member = self.member(*flags_for(collector, "--distributed-tracing-instance-id=m1"), kind=kind)
            client = self.client(member.endpoints[0], sampled() + [("tracestate", "vendor=1")])
            before_ns = time.time_ns()
            client.put("k", "v")
            span = spans[kind] = self.span(collector, PUT)
            self.assertEqual((span.parent_id, span.kind, span.failed, span.trace_state),
                             (PARENT, otlp_collector.SERVER, False, "vendor=1"), kind)
            self.assertLessEqual(before_ns - 1_000_000, span.start_ns)
            self.assertLess(span.start_ns, span.end_ns)
            self.assertLess(span.end_ns, time.time_ns())
            self.assertEqual(span.flags & otlp_collector.REMOTE, otlp_collector.REMOTE, kind)
        etcd, ours = spans[cluster.ETCD_37], spans[cluster.OURS]
        self.assertEqual(ours.resource, {name: etcd.resource[name] for name in ("service.name", "service.instance.id")})
        for name in ("rpc.system.name", "rpc.method", "rpc.response.status_code"):
            self.assertEqual(ours.attributes[name], etcd.attributes[name], name)

    def test_through_the_proxy(self):
        at_member, at_proxy = self.collector(), self.collector(otlp_collector.HttpCollector)
        member = self.member(*flags_for(at_member))
        for flags in ([], ["--mirror=*"], ["--namespace=n/"]):
            with self.subTest(flags=flags):
                at_member.spans.clear()
                at_proxy.spans.clear()
                proxy = self.proxy(member.endpoints, *flags_for(at_proxy), *flags)
                self.client(proxy.endpoint, sampled()).put("k", "v")
                first, second = self.span(at_proxy, PUT), self.span(at_member, PUT)
                self.assertEqual((first.parent_id, second.parent_id), (PARENT, first.span_id))
                self.assertEqual(first.resource, {"service.name": "gatehouse-proxy"})
                self.assertEqual(at_proxy.requests[-1], ("/v1/traces", "application/x-protobuf"))
                proxy.stop()

    def test_rest(self):
        collector = self.collector()
        member = self.member(*flags_for(collector))
        proxy = self.proxy(member.endpoints, *flags_for(collector))
        for port, servers in ((proxy.port, 2), (int(member.endpoints[0].rsplit(":", 1)[1]), 1)):
            collector.spans.clear()
            done = support.curl(f"http://127.0.0.1:{port}/v3/kv/put", "-H", f"traceparent: {sampled()[0][1]}", "-d",
                                '{"key":"aw==","value":"dg=="}')
            self.assertEqual(done[0], 0)
            wait_for(lambda wanted=servers: len(collector.named(PUT, TRACE)) == wanted, "the spans")
            self.assertEqual([span.parent_id for span in collector.named(PUT)].count(PARENT), 1)

    def test_what_a_service_does_is_below_its_span(self):
        collector = self.collector()
        member = self.member(*flags_for(collector))
        client = self.client(member.endpoints[0], sampled())
        client.call("/v3lockpb.Lock/Lock", etcd_grpc.message(f1="l", f2=client.grant(60)))
        lock = self.span(collector, "v3lockpb.Lock/Lock")
        txn = self.span(collector, "etcdserverpb.KV/Txn")
        self.assertEqual((txn.trace_id, txn.parent_id), (TRACE, lock.span_id))
        self.assertLessEqual(lock.start_ns, txn.start_ns)
        self.assertLessEqual(txn.end_ns, lock.end_ns)

    def test_who_is_sampled(self):
        collector = self.collector()
        none, every = self.member(*flags_for(collector)), self.member(*flags_for(collector, ALL))
        self.client(none.endpoints[0]).put("k", "v")
        for member in (none, every):
            self.client(member.endpoints[0], sampled("00")).put("k", "v")  # its caller decided
        self.client(every.endpoints[0]).put("root", "v")
        wait_for(lambda: collector.named(PUT), "the root")
        time.sleep(QUIET_S)
        roots = collector.named(PUT)
        self.assertEqual([(span.parent_id, span.flags) for span in roots], [("", 0x101)])
        self.assertNotEqual(roots[0].trace_id, TRACE)

    def test_what_fails(self):
        collector = self.collector()
        member = self.member(*flags_for(collector))
        client = self.client(member.endpoints[0], sampled())
        with self.assertRaises(Exception):
            client.range("")
        span = self.span(collector, RANGE)
        self.assertEqual((span.attributes["rpc.response.status_code"], span.failed), ("INVALID_ARGUMENT", False))  # the client's fault
        with self.assertRaises(Exception):
            client.call("/v3lockpb.Lock/Lock", etcd_grpc.message(f1="l", f2=4711))
        lock = self.span(collector, "v3lockpb.Lock/Lock")
        self.assertEqual((lock.attributes["error.type"], lock.failed), ("UNKNOWN", True))  # etcd's word for it, too
        stream = client.stream("/etcdserverpb.Watch/Watch")
        stream.send(etcd_grpc.message(f1=etcd_grpc.message(f1="k")))
        stream.receive()
        stream.cancel()
        self.assertEqual(self.span(collector, "etcdserverpb.Watch/Watch").attributes["rpc.response.status_code"],
                         "CANCELLED")

    def test_a_collector_that_is_away_costs_spans_only(self):
        for kind, prefix in ((otlp_collector.GrpcCollector, ""), (otlp_collector.HttpCollector, "http://")):
            with self.subTest(kind=kind.__name__):
                port = cluster.free_port()
                one = self.member("--enable-distributed-tracing", f"--distributed-tracing-address={prefix}127.0.0.1:{port}",
                                  ALL)
                client = self.client(one.endpoints[0])
                for i in range(3000):
                    client.range(f"k{i}")
                member = one.members[0]
                wait_for(lambda: "failed to send spans; trying again" in member.log(), "the warning")
                self.assertEqual(member.log().count("failed to send spans"), 1)
                collector = kind(port)
                self.addCleanup(collector.stop)
                wait_for(lambda: "sending spans again" in member.log(), "the good news", 40)

                def told(what):
                    samples = support.metrics(int(one.endpoints[0].rsplit(":", 1)[1]), "/metrics")
                    return total(samples, f"gatehouse_trace_spans_{what}_total")

                wait_for(lambda: told("sent") + told("dropped") >= 3000, "all to be sent or counted as lost", 30)
                self.assertGreater(told("dropped"), 0)
                self.assertEqual(len(collector.spans), told("sent"))
                self.assertEqual(len({span.span_id for span in collector.spans}), told("sent"))
                self.assertLessEqual(max(collector.batches), 512)

    def test_what_the_collector_refuses(self):
        collector = self.collector()
        collector.refuse = 1
        member = self.member(*flags_for(collector))
        self.client(member.endpoints[0], sampled()).put("k", "v")
        wait_for(lambda: "the collector refused spans" in member.members[0].log(), "the warning")
        self.assertIn("too many", member.members[0].log())
        at_http = self.collector(otlp_collector.HttpCollector)
        at_http.status = 400
        member = self.member(*flags_for(at_http))
        self.client(member.endpoints[0], sampled()).put("k", "v")
        wait_for(lambda: "answered with status 400" in member.members[0].log(), "the warning")
        at_http.status = 200
        self.client(member.endpoints[0], sampled()).put("k", "v")
        self.span(at_http, PUT)  # the refused one is not sent again

    def test_a_batch_that_is_too_much_is_not_sent_again(self):
        collector = self.collector()
        collector.exhausted = 1
        member = self.member(*flags_for(collector))
        client = self.client(member.endpoints[0], sampled())
        client.put("k", "v")
        wait_for(lambda: "the collector refused spans" in member.members[0].log(), "the warning")
        self.assertIn("too large", member.members[0].log())
        client.range("k")
        self.span(collector, RANGE)
        self.assertEqual(collector.named(PUT), [])

    def test_a_bad_address(self):
        for program in (cluster.server_binary(cluster.OURS), support.PROXY):
            for address, why in (("https://localhost:4318", "without TLS"), ("localhost", "missing port")):
                code, out, error = cluster.command(program, *([] if program != support.PROXY else ["grpc-proxy", "start"]),
                                                   "--enable-distributed-tracing", f"--distributed-tracing-address={address}")
                self.assertNotEqual(code, 0)
                self.assertIn("--distributed-tracing-address", out + error)
                self.assertIn(why, out + error)


if __name__ == "__main__":
    support.main()
