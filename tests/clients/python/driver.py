"""The driver for Python's grpcio with generated stubs. ../drivers.py describes the protocol.

grpcio knows nothing of etcd, so this resumes watches and keep-alives as an application would. Like python-etcd3, it logs in
only once. Only its watches carry the token.
"""

import functools
import json
import queue
import sys
import threading
import time
import zlib

import grpc

from proto import rpc_pb2, rpc_pb2_grpc, v3lock_pb2, v3lock_pb2_grpc  # type: ignore[attr-defined]

OUTPUT = threading.Lock()
RECONNECT_S = 0.1


def span(prefix):
    return {"key": prefix.encode(), "range_end": (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()}


def entry(kv):
    return [kv.key.decode(errors="replace"), kv.mod_revision, zlib.crc32(kv.value)]


def answer(response, *lists):
    return {"revision": response.header.revision, "lists": [{"count": n, "kvs": list(map(entry, kvs))} for n, kvs in lists]}


def resuming(method, first_request):
    """Yields each response with a function that sends another request. Opens a new stream if the server is unavailable."""
    while True:
        requests = queue.SimpleQueue()
        requests.put(first_request())
        try:
            for response in method(iter(requests.get, None), wait_for_ready=True):
                yield response, requests.put
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
        finally:
            requests.put(None)
        time.sleep(RECONNECT_S)


class Client:
    def __init__(self, endpoint):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)]
        login, _, address = endpoint.rpartition("@")
        self.channel = grpc.insecure_channel(address, options)
        self.metadata = []
        if login:
            name, password = login.split(":")
            response = rpc_pb2_grpc.AuthStub(self.channel).Authenticate(rpc_pb2.AuthenticateRequest(name=name, password=password))
            self.metadata.append(("token", response.token))
        self.kv = rpc_pb2_grpc.KVStub(self.channel)
        self.locks = v3lock_pb2_grpc.LockStub(self.channel)
        self.lock_keys = {}

    def list(self, send, prefix, limit=0):
        response = self.kv.Range(rpc_pb2.RangeRequest(**span(prefix), limit=limit))
        return answer(response, (response.count, response.kvs))

    def delete(self, send, prefix):
        response = self.kv.DeleteRange(rpc_pb2.DeleteRangeRequest(**span(prefix), prev_kv=True))
        return answer(response, (response.deleted, response.prev_kvs))

    def txn(self, send, prefixes, key="", value=""):
        puts = [{"request_put": {"key": key.encode(), "value": value.encode()}}] if key else []
        response = self.kv.Txn(rpc_pb2.TxnRequest(success=puts + [{"request_range": span(prefix)} for prefix in prefixes]))
        ranges = [result.response_range for result in response.responses if result.HasField("response_range")]
        return answer(response, *((got.count, got.kvs) for got in ranges))

    def watch(self, send, prefix):
        create = rpc_pb2.WatchCreateRequest(**span(prefix), prev_kv=True)
        method = functools.partial(rpc_pb2_grpc.WatchStub(self.channel).Watch, metadata=self.metadata)
        for response, _ in resuming(method, lambda: rpc_pb2.WatchRequest(create_request=create)):
            if response.canceled:
                raise ValueError(f"the watch was canceled: {response}")
            if not create.start_revision:
                create.start_revision = response.header.revision + 1
                send(started=True)
            if not response.created and not response.events:
                create.start_revision = response.header.revision + 1
            for event in response.events:
                create.start_revision = event.kv.mod_revision + 1
                send(event=[entry(event.kv), entry(event.prev_kv) if event.HasField("prev_kv") else None])

    def lease(self, send, key, ttl):
        leases = rpc_pb2_grpc.LeaseStub(self.channel)
        renewal = rpc_pb2.LeaseKeepAliveRequest(ID=leases.LeaseGrant(rpc_pb2.LeaseGrantRequest(TTL=ttl)).ID)
        self.kv.Put(rpc_pb2.PutRequest(key=key.encode(), lease=renewal.ID))
        send(started=True)
        for response, request in resuming(leases.LeaseKeepAlive, lambda: renewal):
            if response.TTL <= 0:
                raise ValueError("the lease is lost")
            send(event=response.TTL)
            time.sleep(ttl / 3)
            request(renewal)

    def lock(self, send, key, lease):
        self.lock_keys[lease] = self.locks.Lock(v3lock_pb2.LockRequest(name=key.encode(), lease=int(lease))).key

    def unlock(self, send, lease):
        self.locks.Unlock(v3lock_pb2.UnlockRequest(key=self.lock_keys[lease]))

    def close(self, send):
        self.channel.close()


def execute(operation, number, arguments):
    def send(**reply):
        with OUTPUT:
            print(json.dumps({"id": number, **reply}), flush=True)

    try:
        send(result=operation(send, **arguments) or True)
    except grpc.RpcError as error:
        send(error=f"{error.code().name}: {error.details()}")
    except ValueError as error:
        send(error=str(error))


def main():
    clients = {}
    for request in map(json.loads, sys.stdin):
        number, op, endpoint = (request.pop(name) for name in ("id", "op", "endpoint"))
        if endpoint not in clients:
            clients[endpoint] = Client(endpoint)
        client = clients.pop(endpoint) if op == "close" else clients[endpoint]
        threading.Thread(target=execute, args=(getattr(client, op), number, request), daemon=True).start()


if __name__ == "__main__":
    main()
