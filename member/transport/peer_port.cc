#include "member/transport/peer_port.h"

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/hex.h"
#include "common/web/browsers.h"
#include "member/transport/answers.h"
#include "member/transport/message_codec.h"
#include "member/transport/prober.h"
#include "member/transport/removal.h"
#include "member/transport/shared.h"
#include "member/transport/snapshot_receiver.h"
#include "member/transport/stream_kind.h"

namespace gatehouse::transport {
namespace {

// Of a message by POST. An append has at most 1 MiB of entries, or one entry of the largest request
// that a cluster is configured for.
constexpr size_t kMaxPostBytes = 64 * 1024 * 1024;
// Of requests about leases and hashes, as in etcd 3.6.14 and 3.7.1.
constexpr size_t kMaxSmallBodyBytes = 64 * 1024;

class PeerPort final : public http::RequestHandler {
 public:
  PeerPort(Shared& shared, PeerPortHooks& hooks)
      : shared_(shared), hooks_(hooks), cluster_id_(to_hex(shared.self().cluster_id)) {}

  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    if (!hooks_.admit(stream.peer())) {
      LOG_WARN_LIMITED(shared_.logger, "closed a connection to the peer port: not an allowed peer",
                       {"remote-addr", stream.peer().address},
                       {"common-name", stream.peer().certificate_common_name});
      stream.abort(http::ErrorCode::kCancel);
      return nothing_more();
    }
    // Without peer certificates, a web page could otherwise post Raft messages.
    if (web::is_from_browser(stream.request())) {
      return refused(stream, 403, "this is the peer port, which does not serve browsers", "");
    }
    if (shared_.stopped) return refused(stream, 503, "the member is stopping");
    std::string_view path = stream.request().path;
    path = path.substr(0, path.find('?'));
    for (const Route& route : routes()) {
      if (route.path.ends_with('/') ? !path.starts_with(route.path) : path != route.path) continue;
      if (Handler done = check(stream, route)) return done;
      return route.start(*this, stream, path.substr(route.path.size()));
    }
    return refused(stream, 404, "404 page not found", "");
  }

 private:
  using Handler = std::unique_ptr<http::StreamHandler>;
  using Reply = PeerPortHooks::Reply;

  enum class Senders : uint8_t {
    kAnyone,
    kOwnCluster,  // or one that does not say whom it means
    kRaftPeers,   // of this cluster and history, and of a compatible version
  };
  struct Route {
    std::string_view path;    // a final slash makes it a prefix
    std::string_view method;  // empty: any
    Senders senders;
    // `rest` is what follows a prefix.
    std::function<Handler(PeerPort&, http::ServerStream&, std::string_view rest)> start;
  };

  static const std::vector<Route>& routes() {
    using enum Senders;
    // The hook answers at once. Some of etcd's answers do not name the cluster.
    const auto at_once = [](auto make, bool names_cluster = true) {
      return [=](PeerPort& port, http::ServerStream& stream, std::string_view) {
        answer(stream, make(port), names_cluster ? port.cluster_id_ : "");
        return nothing_more();
      };
    };
    // The hook gets a small body, and replies later.
    const auto with_request = [](auto call, bool names_cluster = true) {
      return [=](PeerPort& port, http::ServerStream& stream, std::string_view) {
        return with_body(stream, kMaxSmallBodyBytes, 413, names_cluster ? port.cluster_id_ : "",
                         [&hooks = port.hooks_, call](std::string&& body, Reply reply) {
                           std::invoke(call, hooks, std::move(body), std::move(reply));
                         });
      };
    };
    const auto command = [with_request](void (PeerPortHooks::*hook)(Reply)) {
      return with_request([hook](PeerPortHooks& hooks, const std::string&, Reply reply) {
        (hooks.*hook)(std::move(reply));
      });
    };
    static const std::vector<Route> table = {
        {"/raft", "POST", kRaftPeers, &PeerPort::pipeline},
        {"/raft/probing", "", kOwnCluster, at_once(std::mem_fn(&PeerPort::probing), false)},
        {"/raft/snapshot", "POST", kRaftPeers, &PeerPort::snapshot},
        {"/raft/stream/", "GET", kRaftPeers, &PeerPort::open_stream},
        {"/members", "GET", kAnyone, at_once(std::mem_fn(&PeerPort::members))},
        {"/members/promote/", "POST", kOwnCluster, &PeerPort::promote},
        {"/members/hashkv", "GET", kOwnCluster, with_request(&PeerPortHooks::hash_kv)},
        {"/leases", "POST", kOwnCluster, with_request(&PeerPortHooks::renew_lease, false)},
        {"/leases/internal", "POST", kOwnCluster,
         with_request(&PeerPortHooks::lease_time_to_live, false)},
        {"/downgrade/enabled", "GET", kOwnCluster, command(&PeerPortHooks::downgrade_enabled)},
        {"/version", "GET", kOwnCluster, at_once(std::mem_fn(&PeerPort::version), false)},
        // etcd does not have the following.
        {"/members/status", "GET", kOwnCluster, at_once(std::mem_fn(&PeerPort::status))},
        {"/members/traffic", "POST", kOwnCluster, with_request(&PeerPortHooks::traffic)},
        {kVerifyPath, "POST", kOwnCluster, command(&PeerPortHooks::verify)},
        {kConfirmPath, "POST", kOwnCluster, command(&PeerPortHooks::confirm)},
        {kHistoryPath, "GET", kAnyone, at_once(std::mem_fn(&PeerPort::history))},
        {kAutopilotPath, "POST", kOwnCluster, with_request(&PeerPortHooks::autopilot)},
    };
    return table;
  }

  // Null if the request may pass; otherwise it has been answered.
  Handler check(http::ServerStream& stream, const Route& route) {
    if (!route.method.empty() && stream.request().method != route.method) {
      refuse(stream, 405, "Method Not Allowed", "", route.method);
      return nothing_more();
    }
    if (route.senders == Senders::kAnyone) return nullptr;
    return route.senders == Senders::kRaftPeers ? incompatible(stream) : not_for_us(stream);
  }

  Handler refused(http::ServerStream& stream, int status, std::string_view text) {
    return refused(stream, status, text, cluster_id_);
  }
  Handler refused(http::ServerStream& stream, int status, std::string_view text,
                  std::string_view cluster_id) {
    refuse(stream, status, text, cluster_id);
    return nothing_more();
  }

  Handler incompatible(http::ServerStream& stream) {
    const http::Headers& headers = stream.request().headers;
    const char* why = incompatibility(headers, shared_.self());
    if (why == nullptr) return other_history(stream);
    LOG_WARN_LIMITED(shared_.logger, "refused a request of a peer", {"reason", why},
                     {"remote-addr", stream.peer().address},
                     {"remote-peer-id", headers.get("x-server-from").value_or("")},
                     {"remote-cluster-id", headers.get("x-etcd-cluster-id").value_or("")},
                     {"remote-version", headers.get("x-server-version").value_or("")});
    return refused(stream, 412, why);
  }

  Handler not_for_us(http::ServerStream& stream) {
    const http::Headers& headers = stream.request().headers;
    const std::string_view cluster = headers.get("x-etcd-cluster-id").value_or("");
    if (!cluster.empty() && cluster != cluster_id_) {
      return refused(stream, 412, kOtherClusterText);
    }
    const std::string_view to = headers.get("x-raft-to").value_or("");
    if (!to.empty() && to != to_hex(shared_.self().id)) {
      return refused(stream, 412, kOtherMemberText);
    }
    return other_history(stream);
  }

  Handler other_history(http::ServerStream& stream) {
    const std::string_view claim = stream.request().headers.get(kHistoryHeader).value_or("");
    if (!shared_.handler.refuses_history(claim)) return nullptr;
    note_caller(stream.request().headers);
    return refused(stream, 412, kOtherHistoryText);
  }

  void note_caller(const http::Headers& headers) {
    std::optional<Sender> sender = sender_of(headers);
    if (!sender) return;
    shared_.handler.note_caller({*std::move(sender),
                                 std::string(headers.get(kHistoryHeader).value_or("")),
                                 headers.get(kAttachedHeader).has_value()});
  }

  void remember_sender(http::ServerStream& stream) {
    std::optional<Sender> sender = sender_of(stream.request().headers);
    if (sender) shared_.add_remote(sender->id, std::move(sender->urls));
  }

  Handler pipeline(http::ServerStream& stream, std::string_view) {
    remember_sender(stream);
    return with_body(stream, kMaxPostBytes, 400, cluster_id_,
                     [this](std::string body, PeerPortHooks::Reply reply) {
                       reply(take_message(body));
                     });
  }

  PeerPortHooks::Answer take_message(std::string_view body) {
    Result<raft::Message> message = decode_message(body);
    if (!message.ok()) {
      LOG_WARN_LIMITED(shared_.logger, "refused a message of a peer: its bytes make no sense",
                       {"error", message.status()});
      return {.status = 400, .body = "error unmarshalling raft message\n"};
    }
    if (const Peer* peer = shared_.peer(message->from)) {
      peer->link().metrics().received_bytes.add(body.size());
    }
    const Shared::Verdict verdict = shared_.deliver(*std::move(message));
    return refusal(verdict).value_or(PeerPortHooks::Answer{.status = 204});
  }

  Handler snapshot(http::ServerStream& stream, std::string_view) {
    remember_sender(stream);
    return receive_snapshot(shared_, stream);
  }

  Handler open_stream(http::ServerStream& stream, std::string_view rest) {
    const std::string path = "/raft/stream/" + std::string(rest);
    const size_t slash = path.rfind('/');
    const std::string parent = path.substr(0, slash);
    if (parent != kAppendStreamPath && parent != kGeneralStreamPath) {
      return refused(stream, 404, "invalid path");
    }
    const std::optional<uint64_t> from = parse_hex(path.substr(slash + 1));
    if (!from) return refused(stream, 404, "invalid from");
    if (shared_.handler.is_removed(*from)) {
      LOG_WARN_LIMITED(shared_.logger, "refused a stream to a removed member",
                       {"remote-peer-id", to_hex(*from)});
      return refused(stream, 410, kRemovedStreamText);
    }
    note_caller(stream.request().headers);
    Peer* peer = shared_.peer(*from);
    if (peer == nullptr) {
      remember_sender(stream);
      LOG_WARN_LIMITED(shared_.logger, "refused a stream to an unknown member",
                       {"remote-peer-id", to_hex(*from)});
      return refused(stream, 404, "error sender not found");
    }
    if (stream.request().headers.get("x-raft-to").value_or("") != to_hex(shared_.self().id)) {
      LOG_WARN_LIMITED(shared_.logger, "refused a stream meant for another member",
                       {"remote-peer-id", to_hex(*from)},
                       {"to", stream.request().headers.get("x-raft-to").value_or("")});
      return refused(stream, 412, kOtherMemberText);
    }
    return peer->attach(
        parent == kAppendStreamPath ? StreamKind::kAppend : StreamKind::kGeneral, stream);
  }

  Handler promote(http::ServerStream& stream, std::string_view member_id) {
    const std::string token(stream.request().headers.get("authorization").value_or(""));
    return with_body(stream, kMaxSmallBodyBytes, 413, cluster_id_,
                     [this, id = std::string(member_id), token](const std::string&, Reply reply) {
                       hooks_.promote(id, token, std::move(reply));
                     });
  }

  static PeerPortHooks::Answer json(std::string body) {
    return {.content_type = "application/json", .body = std::move(body)};
  }
  PeerPortHooks::Answer probing() { return json(probe_answer(shared_.wall_now())); }
  PeerPortHooks::Answer members() { return json(hooks_.members_json() + "\n"); }
  PeerPortHooks::Answer version() { return json(hooks_.version_json()); }
  PeerPortHooks::Answer history() { return hooks_.history(); }
  PeerPortHooks::Answer status() {
    return {.content_type = "application/protobuf", .body = hooks_.status()};
  }

  Shared& shared_;
  PeerPortHooks& hooks_;
  const std::string cluster_id_;
};

}  // namespace

std::unique_ptr<http::RequestHandler> make_peer_port(Transport& transport, PeerPortHooks& hooks) {
  return std::make_unique<PeerPort>(transport.shared(), hooks);
}

httpio::ServerConnectionOptions peer_connection_options(const Options& options) {
  httpio::ServerConnectionOptions connection;
  connection.request_head_timeout_ms = options.io_timeout_ms;
  connection.idle_timeout_ms = options.io_timeout_ms;
  return connection;
}

}  // namespace gatehouse::transport
