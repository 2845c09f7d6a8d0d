import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Response;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.grpc.stub.StreamObserver;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.zip.CRC32;

/** The driver for jetcd. ../drivers.py describes the protocol. */
public final class Driver {
  private static final Gson JSON = new Gson();
  private static final Map<Long, ByteSequence> LOCK_KEYS = new ConcurrentHashMap<>();

  record Request(long id, String op, String endpoint, String key, String value, String prefix, List<String> prefixes,
                 long limit, long ttl, long lease) {
    void send(String kind, Object content) {
      System.out.println(JSON.toJson(Map.of("id", id, kind, content)));
    }
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  private static Object entry(KeyValue kv) {
    if (kv.getKey().isEmpty()) return null;
    var checksum = new CRC32();
    checksum.update(kv.getValue().getBytes());
    return List.of(kv.getKey().toString(UTF_8), kv.getModRevision(), checksum.getValue());
  }

  private static Object listing(long count, List<KeyValue> kvs) {
    return Map.of("count", count, "kvs", kvs.stream().map(Driver::entry).toList());
  }

  private static Object answer(Response response, Object... lists) {
    return Map.of("revision", response.getHeader().getRevision(), "lists", lists);
  }

  private static Object txn(Client client, Request r) {
    var txn = client.getKVClient().txn();
    if (r.key != null) txn.Then(Op.put(bytes(r.key), bytes(r.value), PutOption.DEFAULT));
    for (var prefix : r.prefixes) txn.Then(Op.get(bytes(prefix), GetOption.builder().isPrefix(true).build()));
    var response = txn.commit().join();
    return answer(response, response.getGetResponses().stream().map(got -> listing(got.getCount(), got.getKvs())).toArray());
  }

  /** jetcd also reports the errors after which it resumes a stream. */
  private static void endUnlessResumed(CompletableFuture<Void> end, Throwable error) {
    System.err.println(error);
    if (error instanceof EtcdException e && List.of(ErrorCode.NOT_FOUND, ErrorCode.OUT_OF_RANGE).contains(e.getErrorCode())) {
      end.completeExceptionally(error);
    }
  }

  private static void watch(Client client, Request r) {
    var end = new CompletableFuture<Void>();
    var options = WatchOption.builder().isPrefix(true).withPrevKV(true).withCreateNotify(true).build();
    client.getWatchClient().watch(bytes(r.prefix), options, response -> {
      if (response.isCreatedNotify()) r.send("started", true);
      for (var event : response.getEvents()) r.send("event", Arrays.asList(entry(event.getKeyValue()), entry(event.getPrevKV())));
    }, error -> endUnlessResumed(end, error), () -> end.completeExceptionally(new IOException("the watch ended")));
    end.join();
  }

  private static void lease(Client client, Request r) {
    var end = new CompletableFuture<Void>();
    long lease = client.getLeaseClient().grant(r.ttl).join().getID();
    client.getKVClient().put(bytes(r.key), bytes(""), PutOption.builder().withLeaseId(lease).build()).join();
    client.getLeaseClient().keepAlive(lease, new StreamObserver<>() {
      @Override public void onNext(LeaseKeepAliveResponse renewal) { r.send("event", renewal.getTTL()); }
      @Override public void onError(Throwable error) { endUnlessResumed(end, error); }
      @Override public void onCompleted() { end.completeExceptionally(new IOException("the lease is lost")); }
    });
    r.send("started", true);
    end.join();
  }

  private static Object execute(Client client, Request r) {
    switch (r.op) {
      case "list" -> {
        var options = GetOption.builder().isPrefix(true).withLimit(r.limit).build();
        var response = client.getKVClient().get(bytes(r.prefix), options).join();
        return answer(response, listing(response.getCount(), response.getKvs()));
      }
      case "delete" -> {
        var options = DeleteOption.builder().isPrefix(true).withPrevKV(true).build();
        var response = client.getKVClient().delete(bytes(r.prefix), options).join();
        return answer(response, listing(response.getDeleted(), response.getPrevKvs()));
      }
      case "txn" -> {
        return txn(client, r);
      }
      case "watch" -> watch(client, r);
      case "lease" -> lease(client, r);
      case "lock" -> LOCK_KEYS.put(r.lease, client.getLockClient().lock(bytes(r.key), r.lease).join().getKey());
      case "unlock" -> client.getLockClient().unlock(LOCK_KEYS.get(r.lease)).join();
      case "close" -> client.close();
      default -> throw new IllegalArgumentException("unknown operation " + r.op);
    }
    return true;
  }

  private static Client connect(String endpoint) {
    var parts = endpoint.split("@");
    var builder = Client.builder().endpoints("http://" + parts[parts.length - 1]).maxInboundMessageSize(Integer.MAX_VALUE);
    if (parts.length > 1) {
      var login = parts[0].split(":");
      builder.user(bytes(login[0])).password(bytes(login[1]));
    }
    return builder.build();
  }

  public static void main(String[] arguments) {
    var clients = new HashMap<String, Client>();
    var threads = Executors.newCachedThreadPool();
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(line -> {
      var request = JSON.fromJson(line, Request.class);
      var client = clients.computeIfAbsent(request.endpoint, Driver::connect);
      if (request.op.equals("close")) clients.remove(request.endpoint);
      threads.execute(() -> {
        try {
          request.send("result", execute(client, request));
        } catch (RuntimeException error) {
          request.send("error", String.valueOf(error.getMessage()));
        }
      });
    });
    System.exit(0);
  }
}
