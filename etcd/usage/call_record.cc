#include "etcd/usage/call_record.h"

#include <optional>
#include <utility>

#include "common/base/hex.h"
#include "common/codec/proto_fields.h"
#include "common/codec/varint.h"
#include "etcd/access/credentials.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/usage/forwarded.h"
#include "proto/rpc.pb.h"

namespace gatehouse::usage {
namespace {

// Short enough to leave room in a name for the real address.
constexpr size_t kMaxForwardedBytes = 64;
// Enough for the header of a response and the number that follows it.
constexpr size_t kOutcomeBytes = 128;

std::string_view own_purpose(const rpc::Metadata& metadata) {
  if (rpc::find(metadata, kForwardedFor)) return {};
  return rpc::find(metadata, kPurpose).value_or("").substr(0, kMaxForwardedBytes);
}

bool is_refusal(const Status& status) {
  if (status.ok()) return false;
  return status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kUnauthenticated ||
         status.code() == StatusCode::kResourceExhausted || etcd::is_auth_error(status.message());
}

// Proxies and load balancers send these without credentials, and take a refusal for a sign of life.
bool is_health_probe(const AuditEntry& entry) {
  const auto& keys = entry.request.keys;
  if (keys.size() != 1) return entry.method == "Maintenance/Status";
  return keys[0].range_end.empty() &&
         (keys[0].key == "health" || keys[0].key == std::string_view("\0", 1));
}

// A PasswordTarget verifies a JWT with a read that never runs and that most users are denied.
bool is_token_check(const AuditEntry& entry) {
  const auto& keys = entry.request.keys;
  return keys.size() == 1 && keys[0].op == "failure.range" && !entry.request.truncated &&
         is_health_probe(entry);
}

int64_t revision_of(std::string_view response) {
  codec::ProtoFields fields(response);
  if (!fields.next() || fields.number() != etcd::fields::RangeResponse::kHeader) return 0;
  return static_cast<int64_t>(
      integer_field(fields.bytes(), etcd::fields::ResponseHeader::kRevision));
}

// The watch ID of a response that has only a header, that ID and events. One write can cause many
// thousands of these, so they bypass the general decoder.
std::optional<int64_t> id_of_plain_events(std::string_view message) {
  using Field = etcd::fields::WatchResponse;
  uint64_t value = 0;
  const auto take = [&](uint32_t number, codec::WireType type) {
    if (!message.starts_with(static_cast<char>(number << 3 | static_cast<uint32_t>(type))))
      return false;
    message.remove_prefix(1);
    return codec::take_varint(message, value) == codec::VarintParse::kOk;
  };
  if (!take(Field::kHeader, codec::WireType::kBytes) || value > message.size()) return std::nullopt;
  message.remove_prefix(value);
  const uint64_t id = take(Field::kWatchId, codec::WireType::kVarint) ? value : 0;
  if (!take(Field::kEvents, codec::WireType::kBytes)) return std::nullopt;
  return static_cast<int64_t>(id);
}

struct WatchFrame {
  explicit WatchFrame(std::string_view message) {
    using Field = etcd::fields::WatchResponse;
    for (codec::ProtoFields fields(message); fields.next() && fields.number() != Field::kEvents;) {
      if (fields.number() == Field::kWatchId) id = fields.int64();
      if (fields.number() == Field::kCreated) created = fields.boolean();
      if (fields.number() == Field::kCanceled) canceled = fields.boolean();
      if (fields.number() == Field::kCancelReason) reason = fields.bytes();
    }
  }

  Status status() const {
    if (!canceled) return Status();
    return {etcd::is_auth_error(reason) ? StatusCode::kPermissionDenied : StatusCode::kCanceled,
            std::string(reason)};
  }

  int64_t id = 0;
  bool created = false;
  bool canceled = false;
  std::string_view reason;
};

}  // namespace

CallRecord::CallRecord(Recorder& recorder, const MethodInfo& method, const rpc::Metadata& metadata,
                       const env::PeerInfo& peer)
    : recorder_(recorder),
      method_(method),
      metadata_(metadata),
      peer_(peer),
      category_(method.category) {
  const std::string_view forwarded =
      rpc::find(metadata, kForwardedFor).value_or("").substr(0, kMaxForwardedBytes);
  const HostAndPort origin = split_address(forwarded.empty() ? peer.address : forwarded);
  client_.append(origin.host);
  const std::string_view purpose = forwarded.empty() ? own_purpose(metadata) : "";
  const std::string_view connection =
      recorder.options().find_local_client ? local_connection(peer) : "";
  if (!forwarded.empty()) {
    client_.append(" via ").append(split_address(peer.address).host);
  } else if (!purpose.empty()) {
    client_.append(" (a proxy's own calls)");
  } else if (!connection.empty()) {
    client_.append({&kConnectionMark, 1}).append(connection);
  }
  pending_.port = origin.port;
  user_.append(recorder.user_of(metadata, peer));
  if (method.shape == MethodInfo::Shape::kWatch) watches_ = std::make_unique<Watches>(*this);
  if (recorder.options().audit == nullptr) return;
  // A proxy, which is what remembers logins, excuses only its own attempts.
  if (recorder.options().logins == nullptr || peer.alpn.ends_with(etcd::PasswordAttempt::kMark)) {
    attempt_ = etcd::PasswordAttempt(metadata, peer);
  }
  entry_ = std::make_unique<AuditEntry>();
  entry_->address = peer.address;
  entry_->forwarded_for = forwarded;
  entry_->purpose = purpose;
  entry_->connection = connection;
  if (peer.certificate_verified) entry_->certificate = peer.certificate_common_name;
  entry_->route = recorder.options().route;
  entry_->method = method.name;
}

CallRecord::~CallRecord() {
  if (!finished_) end(Status(StatusCode::kCanceled, "context canceled"));
}

void CallRecord::on_request(std::string_view message) {
  if (finished_) return;
  const RequestSummary summary = summarize(method_, message);
  requested_ = true;
  category_ = summary.category;
  prefix_.clear().append(traffic_prefix(summary.key));
  ++pending_.requests;
  pending_.received_bytes += message.size();
  if (category_ == Category::kWrite) ++pending_.writes;
  if (method_.shape == MethodInfo::Shape::kLogin) {
    login_ = bytes_field(message, etcdserverpb::AuthenticateRequest::kNameFieldNumber)
                 .substr(0, kMaxNameBytes);
  }
  if (entry_) entry_->request = details_of(method_, message);
  if (summary.creates_watch) {
    watches_->requested.push_back({std::string(prefix_.view()),
                                   entry_ ? std::exchange(entry_->request, {}) : RequestDetails()});
  }
  if (method_.streams) flush(prefix_.view());
}

void CallRecord::on_response(std::string_view message) {
  if (finished_ || (watches_ && add_events(message))) return;
  identify_again();
  pending_.sent_bytes += message.size();
  if (watches_) on_watch_response(message);
  attempt_ = etcd::PasswordAttempt();
  if (watches_) return;
  if (entry_) read_outcome(message);
  if (method_.shape == MethodInfo::Shape::kLogin) {
    user_.clear().append(login_);
    if (TokenUsers* const logins = recorder_.options().logins) {
      logins->add(bytes_field(message, etcdserverpb::AuthenticateResponse::kTokenFieldNumber),
                  login_);
    }
  }
  if (method_.streams) flush(prefix_.view());
}

void CallRecord::on_response_part(std::string_view bytes) {
  if (finished_) return;
  if (pending_.sent_bytes == 0) identify_again();
  pending_.sent_bytes += bytes.size();
  if (entry_ && response_start_.size() < kOutcomeBytes) {
    response_start_ += bytes.substr(0, kOutcomeBytes);
    read_outcome(response_start_);
  }
  if (method_.streams) flush(prefix_.view());
}

void CallRecord::on_finish(const Status& status) {
  if (finished_) return;
  if (status.code() == StatusCode::kPermissionDenied) identify_again();
  end(status);
}

// A follower may receive a new token before it has applied the login.
void CallRecord::identify_again() {
  // Open watches must be removed under the name with which they were added.
  if (user_.view() != kUnknownUser || (watches_ && !watches_->open.empty())) return;
  user_.clear().append(recorder_.user_of(metadata_, peer_));
}

void CallRecord::flush(std::string_view prefix) {
  pending_.port_requests = pending_.requests;
  recorder_.shard().count(recorder_.now_ms(), names(prefix), pending_);
  pending_ = {.port = pending_.port};
}

// False if the response is anything but events of an open watch.
bool CallRecord::add_events(std::string_view message) {
  const std::optional<int64_t> id = id_of_plain_events(message);
  if (!id) return false;
  const auto watch = watches_->one_prefix ? watches_->open.begin() : watches_->open.find(*id);
  if (watch == watches_->open.end()) return false;
  // The shard stores each name once.
  if (watch->second.data() != watches_->event_prefix.data()) flush_events();
  if (watches_->event_bytes == 0) recorder_.executor().at_turn_end(*watches_);
  watches_->event_prefix = watch->second;
  watches_->event_bytes += message.size();
  return true;
}

void CallRecord::flush_events() {
  if (watches_->event_bytes == 0) return;
  recorder_.shard().count(
      recorder_.now_ms(), names(std::exchange(watches_->event_prefix, {})),
      {.sent_bytes = std::exchange(watches_->event_bytes, 0), .port = pending_.port});
}

void CallRecord::on_watch_response(std::string_view message) {
  flush_events();
  const WatchFrame frame(message);
  if (frame.created && !watches_->requested.empty()) {
    Watches::Requested& watch = watches_->requested.front();
    if (frame.canceled) {
      ++pending_.errors;
    } else if (!watches_->open.contains(frame.id)) {
      watches_->one_prefix =
          watches_->open.empty() ||
          (watches_->one_prefix && watches_->open.begin()->second == watch.prefix);
      watches_->open.emplace(frame.id, recorder_.shard().add_watch(names(watch.prefix)));
    }
    flush(watch.prefix);
    if (entry_) {
      entry_->request = std::move(watch.details);
      entry_->revision = revision_of(message);
      audit(frame.status());
    }
    return watches_->requested.pop_front();
  }
  const auto watch = watches_->open.find(frame.id);
  if (watch == watches_->open.end()) return flush("");
  flush(watch->second);
  if (!frame.canceled) return;
  recorder_.shard().remove_watch(names(watch->second));
  watches_->open.erase(watch);
}

void CallRecord::read_outcome(std::string_view response) {
  namespace fields = etcd::fields;
  if (method_.has_header && entry_->revision == 0) entry_->revision = revision_of(response);
  if (method_.shape == MethodInfo::Shape::kTxn) {
    entry_->succeeded = integer_field(response, fields::TxnResponse::kSucceeded) != 0;
  } else if (method_.name == "KV/DeleteRange") {
    entry_->deleted = integer_field(response, fields::DeleteRangeResponse::kDeleted);
  } else if (method_.name == "Lease/LeaseGrant") {
    entry_->request.arguments["ID"] =
        to_hex(integer_field(response, fields::LeaseGrantResponse::kID));
  }
}

bool CallRecord::should_audit(const Status& status) const {
  if (attempt_.is_repeated_after(status.message())) return false;
  if (attempt_.marked() && status.code() == StatusCode::kPermissionDenied &&
      is_token_check(*entry_))
    return false;
  if (category_ != Category::kRead || recorder_.options().audit->includes_reads()) return true;
  return is_refusal(status) && !(user_.view().empty() && is_health_probe(*entry_));
}

void CallRecord::audit(const Status& status) {
  if (!should_audit(status)) return;
  // The name in a rejected token may be forged.
  entry_->user = status.code() == StatusCode::kUnauthenticated ? kUnknownUser : user_.view();
  entry_->result = status_code_name(status.code());
  entry_->error = status.message();
  if (!entry_->connection.empty() && !entry_->local_client) {
    entry_->local_client = recorder_.options().find_local_client(entry_->connection);
  }
  recorder_.options().audit->write(audit_line(*entry_));
}

void CallRecord::end(const Status& status) {
  finished_ = true;
  if (!requested_) ++pending_.requests;
  // Canceling is the normal way to end a stream.
  const bool closed = method_.streams && status.code() == StatusCode::kCanceled;
  if (!status.ok() && !closed) ++pending_.errors;
  if (status.ok() && category_ == Category::kWrite) {
    pending_.written_bytes = pending_.received_bytes;
    pending_.leases = method_.grants_lease ? 1 : 0;
  }
  if (!status.ok() && recorder_.options().on_no_space && etcd::errors::kNoSpace.matches(status)) {
    recorder_.options().on_no_space(user_.view(), peer_, recorder_.executor());
  }
  if (pending_.requests > 0 || pending_.errors > 0) flush(prefix_.view());
  if (entry_ && (!watches_ || is_refusal(status))) audit(status);
  if (!watches_) return;
  flush_events();
  for (const auto& [id, prefix] : watches_->open) recorder_.shard().remove_watch(names(prefix));
}

}  // namespace gatehouse::usage
