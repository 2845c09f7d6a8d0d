#include "proxy/host/api.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/duration.h"
#include "common/base/prefix.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "common/web/parameters.h"
#include "etcd/client/call.h"
#include "etcd/client/methods.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"
#include "proxy/host/agent.h"
#include "proxy/host/declarations/fields.h"
#include "proxy/host/declarations/record.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {
namespace {

constexpr std::string_view kApiRoot = "/local/services";
constexpr std::string_view kHostDrainPath = "/local/host/drain";
constexpr uint64_t kAuthorizeTimeoutMs = 3000;
// After this long, the write permission of a heartbeat's sender is verified again.
constexpr uint64_t kReauthorizeMs = 600'000;
// How long a known sender's heartbeat waits for members that do not respond.
constexpr uint64_t kHeartbeatGraceMs = 1000;

struct Change {
  enum class Action : uint8_t { kAdd, kRemove, kDrain, kResume, kPass, kFail };

  Action action = Action::kAdd;
  Declaration service;  // its name and instance at least; no name for the whole host
  std::string text;     // the entry to add, or the reason
  Heartbeat heartbeat;
  bool until_restart = false;
  uint64_t min_healthy = 0;
  uint64_t timeout_ms = 15'000;  // for the members to pass that guard

  std::string id() const { return whole_host() ? kWholeHost : service.id(); }
  bool whole_host() const { return service.name.empty(); }
  bool is_heartbeat() const { return action == Action::kPass || action == Action::kFail; }

  Status apply(Store& store) const {
    if (action == Action::kAdd) return store.add(service, text);
    if (action == Action::kRemove) return store.remove(service.id());
    if (is_heartbeat()) return store.report(service.id(), heartbeat);
    if (until_restart) return store.drain_until_restart(text);
    return store.set_drained(id(), action == Action::kDrain, text);
  }
};

struct ApiRoute {
  std::string_view method;
  std::string_view suffix;  // after the service's name
  Change::Action action;
  bool takes_reason = false;
};
constexpr ApiRoute kApiRoutes[] = {
    {"DELETE", "", Change::Action::kRemove},       {"PUT", "/drain", Change::Action::kDrain, true},
    {"DELETE", "/drain", Change::Action::kResume}, {"PUT", "/pass", Change::Action::kPass},
    {"PUT", "/fail", Change::Action::kFail, true},
};

constexpr char kNoteBlanks[] = " \t\r\n";

bool looks_like_json_fields(std::string_view body) {
  body = trim(body, kNoteBlanks);
  if (!body.starts_with('{') || !body.ends_with('}')) return false;
  body = trim(body.substr(1), kNoteBlanks);
  const size_t end = body.find('"', 1);
  return body.starts_with('"') && end != body.npos &&
         trim(body.substr(end + 1), kNoteBlanks).starts_with(':');
}

// As a field of a form or of YAML. "instance: out of memory" is a note.
bool names_instance(std::string_view body) {
  if (body.find("form-data; name=\"instance\"") != body.npos) return true;
  while (!body.empty()) {
    const std::string_view part = body.substr(0, body.find_first_of("&\n"));
    body.remove_prefix(std::min(part.size() + 1, body.size()));
    const size_t separator = part.find_first_of("=:");
    if (separator != part.npos && trim(part.substr(0, separator), " {?\"'") == "instance" &&
        trim(part.substr(separator + 1), " \r}").find(' ') == part.npos) {
      return true;
    }
  }
  return false;
}

Result<Change> change_in_path(const ApiRoute& route, std::string_view name,
                              const http::RequestHead& head, std::string_view body,
                              const std::string& host_name) {
  Change change{route.action, {.name = dns::fold(name), .instance = host_label(host_name)}};
  if (const Status has_body = web::refuse_body(body); !has_body.ok()) {
    // Scripts send a note, as in `curl -X PUT -d ok`. Fields might ask for something else.
    if (route.method != "PUT") return has_body;
    if (looks_like_json_fields(body) || names_instance(body)) {
      return invalid_argument(
          "the body may be a note in plain text, but not fields; put them in the URL, as in "
          "?instance=NAME");
    }
    if (route.takes_reason) change.text = body.substr(0, kMaxReasonBytes);
  }
  std::set<std::string_view> seen;
  for (const auto& [parameter, value] : web::query_pairs(web::query_of(head))) {
    if (!seen.insert(parameter).second) {
      return invalid_argument(std::string(parameter) + " is given twice");
    }
    if (parameter == "instance" && !change.whole_host()) {
      change.service.instance = dns::fold(value);
    } else if (parameter == "until" && value == "restart" && change.whole_host() &&
               route.action == Change::Action::kDrain) {
      change.until_restart = true;
    } else if (parameter == "min-healthy" && route.action == Change::Action::kDrain) {
      const std::optional<uint64_t> count = ascii::parse_integer<uint64_t>(value);
      if (!count) return invalid_argument("min-healthy must be a number of instances");
      change.min_healthy = *count;
    } else if (parameter == "timeout" && route.action == Change::Action::kDrain) {
      const Result<std::chrono::nanoseconds> timeout = parse_duration(value);
      if (!timeout.ok() || timeout->count() <= 0) {
        return invalid_argument("timeout must be a duration, such as 15s");
      }
      change.timeout_ms = std::chrono::ceil<std::chrono::milliseconds>(*timeout).count();
    } else if (parameter == "reason" && route.takes_reason) {
      change.text = value.substr(0, kMaxReasonBytes);  // a long reason must not prevent the change
    } else {
      // Ignoring a misspelled "instance" would change another instance.
      return invalid_argument("unknown parameter " + std::string(parameter));
    }
  }
  if (seen.contains("timeout") && change.min_healthy == 0) {
    return invalid_argument("timeout applies only with min-healthy");
  }
  if (change.whole_host()) return change;
  GATEHOUSE_RETURN_IF_ERROR(check_service_name(change.service.name).with_context("name"));
  GATEHOUSE_RETURN_IF_ERROR(check_label(change.service.instance).with_context("instance"));
  return change;
}

Result<Change> change_of(const http::RequestHead& head, const std::string& body,
                         const std::string& host_name) {
  GATEHOUSE_RETURN_IF_ERROR(web::refuse_preconditions(head.headers));
  if (web::path_of(head) == kHostDrainPath) {
    for (const ApiRoute& route : kApiRoutes) {
      if (head.method != route.method || route.suffix != "/drain") continue;
      return change_in_path(route, "", head, body, host_name);
    }
    return invalid_argument("expected PUT or DELETE " + std::string(kHostDrainPath));
  }
  std::string_view rest = web::path_of(head).substr(kApiRoot.size());
  if (rest.starts_with('/')) rest.remove_prefix(1);
  if (rest.empty() && head.method == "POST") {
    const Result<Declaration> added = parse_declaration("service", body, host_name);
    if (!added.ok()) return added.status();
    for (const auto& [parameter, value] : web::query_pairs(web::query_of(head))) {
      if (parameter == "instance" && dns::fold(value) == added->instance) continue;
      return invalid_argument(std::string(parameter) +
                              ": the fields of a new service belong in the body");
    }
    return Change{Change::Action::kAdd, *added, body};
  }
  const std::string_view name = rest.substr(0, rest.find('/'));
  for (const ApiRoute& route : kApiRoutes) {
    if (!name.empty() && head.method == route.method && rest.substr(name.size()) == route.suffix) {
      return change_in_path(route, name, head, body, host_name);
    }
  }
  return invalid_argument(
      "expected POST /local/services, DELETE /local/services/NAME, PUT or DELETE "
      "/local/services/NAME/drain, or PUT /local/services/NAME/pass or /fail; the list is at "
      "/debug/services");
}

// An accepted request, on the store's executor.
struct Job {
  void start() const {
    if (change.min_healthy == 0) return answer(change.apply(context.store));
    if (context.agent == nullptr) return answer(unavailable("not drained: there are no members"));
    context.agent->executor().post([job = *this] {
      job.context.agent->guard_drain(
          job.change.id(), job.change.min_healthy, job.deadline_ms, [job](const Status& status) {
            job.context.store.executor().post([job, status] { job.on_guarded(status); });
          });
    });
  }

  void on_guarded(const Status& status) const {
    if (!status.ok()) return answer(status);
    answer(change.apply(context.store));
    context.agent->executor().post(
        [agent = context.agent, id = change.id()] { agent->end_guard(id); });
  }

  void answer(const Status& status) const {
    codec::JsonWriter json;
    json.begin_object();
    if (change.whole_host() || change.action == Change::Action::kDrain) {
      const uint64_t up_ms = context.store.executor().now_ms() - context.store.started_ms();
      json.field("host", context.store.host_name());
      json.field("leftovers_ms", std::max(context.options.record_lifetime_ms, up_ms) - up_ms);
    }
    if (!change.whole_host()) {
      json.field("service", change.service.name).field("instance", change.service.instance);
    }
    web::Answer answer{.body = json.end_object().take() + '\n'};
    if (!status.ok()) answer = gateway::error_answer(status);
    context.executor.post([client = client, answer = std::move(answer)] {
      if (*client != nullptr) web::send(**client, answer, web::Cors::none());
    });
  }

  Change change;
  ApiContext context;
  std::shared_ptr<http::ServerStream*> client;  // used on the stream's executor
  uint64_t deadline_ms;
};

class ApiRequest final : public http::StreamHandler {
 public:
  ApiRequest(http::ServerStream& stream, const ApiContext& context)
      : stream_(std::make_shared<http::ServerStream*>(&stream)),
        started_ms_(context.executor.now_ms()),
        context_(context),
        caller_(stream, context.members, kAuthorizeTimeoutMs),
        as_proxy_(context.executor, context.as_proxy, kAuthorizeTimeoutMs),
        grace_(context.executor, [this] {
          caller_.cancel();
          apply();
        }) {}
  ~ApiRequest() override { *stream_ = nullptr; }

  void on_body(std::string_view bytes) override {
    stream().consumed(bytes.size());
    if (body_.size() + bytes.size() > Store::kMaxEntryBytes) {
      return refuse(invalid_argument("a service is declared in at most " +
                                     std::to_string(Store::kMaxEntryBytes) + " bytes"));
    }
    body_ += bytes;
  }

  void on_end(const http::Headers&) override {
    const Result<Change> change = change_of(stream().request(), body_, context_.store.host_name());
    if (!change.ok()) return refuse(change.status());
    change_ = *change;
    change_.heartbeat = {.passing = change_.action == Change::Action::kPass,
                         .reason = change_.text,
                         .received_ms = static_cast<int64_t>(context_.executor.now_ms())};
    if (context_.trust == Trust::kAlways) {
      change_.heartbeat.sender = "\n";  // no header can have this value
      return change_.action == Change::Action::kAdd ? authorize_proxy() : apply();
    }
    change_.is_heartbeat() ? authorize_heartbeat() : authorize();
  }

  void on_abort(const http::Abort&) override {
    caller_.cancel();
    as_proxy_.cancel();
    grace_.cancel();
    *stream_ = nullptr;
  }

 private:
  http::ServerStream& stream() { return **stream_; }
  void refuse(const Status& why) {
    web::send(stream(), gateway::error_answer(why), web::Cors::none());
  }

  std::string key() const {
    return record_key(context_.options.prefix, context_.options.domain, change_.service);
  }

  // Members check both branches of a transaction, and without a comparison never take the second.
  void authorize() {
    etcdserverpb::TxnRequest request;
    auto* const range = request.add_failure()->mutable_request_delete_range();
    range->set_key(change_.whole_host()
                       ? service_key(context_.options.prefix, context_.options.domain, "")
                       : key());
    if (change_.whole_host()) range->set_range_end(prefix_end(range->key()));
    const std::string needed = (change_.whole_host() ? "the prefix " : "the key ") + range->key();
    caller_.call(client::kTxn.path, rpc::serialize_message(request),
                 [this, needed](const rpc::CallResult& result, std::string_view) {
                   if (result.status.ok())
                     change_.heartbeat.authorized_ms = context_.executor.now_ms();
                   if (result.status.ok() && needs_proxys_permission()) return authorize_proxy();
                   if (accepts(result.status)) return apply();
                   grace_.cancel();
                   std::string why = "the members have not allowed the change";
                   if (result.status.code() == StatusCode::kPermissionDenied) {
                     why += ": the user must be allowed to write " + needed;
                   }
                   refuse(result.status.with_context(why));
                 });
  }

  // After authorize() has succeeded. If it needed no credentials, the cluster has no users.
  bool needs_proxys_permission() {
    return change_.action == Change::Action::kAdd && !etcd::credentials_of(stream()).value.empty();
  }

  // The proxy writes the record as its own user, and only once the service is healthy. A denial
  // then would no longer reach the client.
  void authorize_proxy() {
    const std::string record = context_.key_namespace + key();
    etcdserverpb::TxnRequest request;
    request.add_failure()->mutable_request_delete_range()->set_key(record);
    as_proxy_.call(client::kTxn, request, [this, record](const Status& status, const auto&) {
      if (status.ok() || is_outage(status)) return apply();
      refuse(Status(StatusCode::kPermissionDenied,
                    fmt::format("the proxy may not write {} ({}); give the proxy a --user who may",
                                record, status.message())));
    });
  }

  // authorize() costs a Raft entry and needs a quorum. For a sender that has passed it, a read
  // shows that the credentials are still valid, and an outage does not fail the service.
  void authorize_heartbeat() {
    const uint64_t now = context_.executor.now_ms();
    const etcd::Credentials credentials = etcd::credentials_of(stream());
    change_.heartbeat.sender = credentials.in_header() ? credentials.value : "";
    const std::optional<Heartbeat> last = context_.store.heartbeats().find(change_.service.id());
    if (!last || last->sender != change_.heartbeat.sender) return authorize();
    change_.heartbeat.authorized_ms = last->authorized_ms;
    grace_.arm(kHeartbeatGraceMs);
    if (credentials.in_header() && now > last->authorized_ms + kReauthorizeMs) return authorize();
    etcdserverpb::RangeRequest request;
    request.set_key(key());
    request.set_serializable(true);
    request.set_revision(-1);  // the newest, like 0, but a check of credentials is worth no mirror
    caller_.call(client::kRange.path, rpc::serialize_message(request),
                 [this](const rpc::CallResult& result, std::string_view) {
                   if (accepts(result.status)) return apply();
                   grace_.cancel();
                   authorize();  // the role may be write-only
                 });
  }

  static bool is_outage(const Status& status) {
    return status.code() == StatusCode::kUnavailable ||
           status.code() == StatusCode::kDeadlineExceeded;
  }

  bool accepts(const Status& status) const {
    return status.ok() || (is_outage(status) && (grace_.armed() || context_.trust != Trust::kNone));
  }

  void apply() {
    grace_.cancel();
    const auto run = [job = Job{change_, context_, stream_, started_ms_ + change_.timeout_ms}] {
      job.start();
    };
    // A script may have saved the service's declaration just before this request.
    const bool needs_files =
        change_.action == Change::Action::kDrain || change_.action == Change::Action::kResume;
    context_.store.executor().post([run, needs_files, &store = context_.store] {
      needs_files ? store.when_current(run) : run();
    });
  }

  const std::shared_ptr<http::ServerStream*> stream_;  // null once the client has gone
  const uint64_t started_ms_;
  const ApiContext context_;
  std::string body_;
  Change change_;
  etcd::HttpCaller caller_;
  client::SerialCaller as_proxy_;
  env::Timer grace_;  // armed for the heartbeat of a known sender
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_api(http::ServerStream& stream,
                                               const ApiContext& context) {
  // The router has refused clients that are not on this host (proxy/router.cc).
  return std::make_unique<ApiRequest>(stream, context);
}

}  // namespace gatehouse::agent
