#include "member/bootstrap/discovery.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/hex.h"
#include "common/env/entropy.h"
#include "common/loop/event_loop.h"
#include "common/net/tcp_dialer.h"
#include "common/rpc/subchannel.h"
#include "etcd/access/login.h"
#include "member/membership/ids.h"
#include "member/schema/member_json.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

constexpr std::string_view kRegistry = "/_etcd/registry/";
constexpr uint64_t kDiscoveryRetryMs = 1'000;
constexpr uint64_t kLookMs = 500;

// Calls that block, to the cluster that knows.
class Service {
 public:
  static Result<std::unique_ptr<Service>> open(const Options::Discovery& options) {
    std::unique_ptr<tls::ReloadingContext> tls;
    if (options.tls) {
      auto made = tls::ReloadingContext::client(*options.tls);
      if (!made.ok()) return made.status().with_context("--discovery-endpoints");
      tls = *std::move(made);
    }
    return std::unique_ptr<Service>(new Service(options, std::move(tls)));
  }

  // Signs in first where there is a user.
  template <typename Answer, typename Request>
  Result<Answer> call(std::string_view path, const Request& request) {
    if (!options_.user.empty() && token_.empty()) {
      Status status;
      etcd::Login login(*connection_, call_options(), options_.user, options_.password,
                        [&](const Result<std::string>& token, rpc::Executed) {
                          if (token.ok()) token_ = *token;
                          status = token.status();
                          loop_.stop();
                        });
      loop_.run();
      // A learner refuses the call below too, which moves on to the next endpoint.
      if (!status.ok() && status.code() != StatusCode::kFailedPrecondition) return status;
    }
    Result<Answer> answer = ask<Answer>(path, request);
    if (!answer.ok()) {
      token_.clear();
      connect_to_next();
    }
    return answer;
  }

  void wait(uint64_t ms) {
    env::Timer timer(loop_, [this] { loop_.stop(); });
    timer.arm(ms);
    loop_.run();
  }

 private:
  Service(const Options::Discovery& options, std::unique_ptr<tls::ReloadingContext> tls)
      : options_(options),
        tls_(std::move(tls)),
        dialer_(loop_, {.timeout_ms = static_cast<uint64_t>(options.dial_timeout.count()),
                        .reloading_tls = tls_.get(),
                        .proxy_variable = net::ProxyVariable::kHttps}) {
    connect_to_next();
  }

  void connect_to_next() {
    rpc::SubchannelOptions options;
    options.tls = options_.tls.has_value();
    options.connection.keepalive_time_ms = static_cast<uint64_t>(options_.keepalive_time.count());
    options.connection.keepalive_timeout_ms =
        static_cast<uint64_t>(options_.keepalive_timeout.count());
    connection_ = std::make_unique<rpc::Subchannel>(
        loop_, dialer_, entropy_, options_.endpoints[next_++ % options_.endpoints.size()], options);
  }

  rpc::CallOptions call_options() const {
    rpc::CallOptions options;
    options.deadline_ms = loop_.now_ms() + static_cast<uint64_t>(options_.request_timeout.count());
    if (!token_.empty()) options.metadata.emplace_back("token", token_);
    return options;
  }

  template <typename Answer, typename Request>
  Result<Answer> ask(std::string_view path, const Request& request) {
    Result<Answer> answer = internal_error("no endpoint was contacted");
    const std::unique_ptr<rpc::ClientCall> call = rpc::call_unary(
        *connection_, path, call_options(), request.SerializeAsString(),
        [&](const rpc::CallResult& result, std::string_view response) {
          Answer message;
          if (!result.status.ok()) {
            answer = result.status;
          } else if (message.ParseFromArray(response.data(), static_cast<int>(response.size()))) {
            answer = std::move(message);
          } else {
            answer = internal_error("malformed response");
          }
          loop_.stop();
        });
    loop_.run();
    return answer;
  }

  const Options::Discovery& options_;
  const std::unique_ptr<tls::ReloadingContext> tls_;
  loop::EventLoop loop_;
  env::SystemEntropy entropy_;
  net::TcpDialer dialer_;
  std::unique_ptr<rpc::Subchannel> connection_;
  size_t next_ = 0;  // of the endpoints
  std::string token_;
};

class Discovery {
 public:
  Discovery(Service& service, const Options::Discovery& options, std::string id,
            const log::Logger& logger)
      : service_(service),
        prefix_(std::string(kRegistry) + options.token),
        id_(std::move(id)),
        logger_(logger) {}

  Result<membership::InitialCluster> join(const std::string& urls) {
    Result<size_t> size = cluster_size();
    if (!size.ok()) return size.status();
    Result<std::vector<Registered>> members = first_registered(registered(), *size, id_);
    if (!members.ok()) return members.status();
    etcdserverpb::PutRequest put;
    put.set_key(prefix_ + "/members/" + id_);
    put.set_value(urls);
    ask<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", put);
    LOG_INFO(logger_, "registered with the discovery service", {"key", put.key()},
             {"cluster-size", *size});
    for (size_t seen = 0;; service_.wait(kLookMs)) {
      members = first_registered(registered(), *size, id_);
      if (!members.ok()) return members.status();
      if (members->size() != std::exchange(seen, members->size())) {
        LOG_INFO(logger_, "found peers through the discovery service", {"found", members->size()},
                 {"needed", *size});
      }
      if (members->size() == *size) break;
    }
    std::string all;
    for (const Registered& member : *members) all += (all.empty() ? "" : ",") + member.urls;
    return membership::parse_initial_cluster(all);
  }

 private:
  // Again and again: a member that gave up would have to be started by hand.
  template <typename Answer, typename Request>
  Answer ask(std::string_view path, const Request& request) {
    while (true) {
      Result<Answer> answer = service_.call<Answer>(path, request);
      if (answer.ok()) return *std::move(answer);
      LOG_WARN_LIMITED(logger_, "discovery service is not responding; retrying",
                       {"error", answer.status().message()});
      service_.wait(kDiscoveryRetryMs);
    }
  }

  etcdserverpb::RangeResponse range(const std::string& key, const std::string& end = "") {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    return ask<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", request);
  }

  Result<size_t> cluster_size() {
    const etcdserverpb::RangeResponse found = range(prefix_ + "/_config/size");
    if (found.kvs().empty()) {
      return Status(StatusCode::kNotFound,
                    "discovery: size key not found (" + prefix_ + "/_config/size)");
    }
    return parse_cluster_size(found.kvs(0).value());
  }

  std::vector<Registered> registered() {
    const std::string members = prefix_ + "/members/";
    std::vector<Registered> all;
    // '0' comes after '/'.
    const auto found = range(members, prefix_ + "/members0");
    for (const auto& kv : found.kvs()) {
      all.push_back({kv.key().substr(members.size()), kv.value(), kv.create_revision()});
    }
    return all;
  }

  Service& service_;
  const std::string prefix_;
  const std::string id_;
  const log::Logger logger_;
};

}  // namespace

Result<size_t> parse_cluster_size(const std::string& text) {
  const size_t size = ascii::parse_integer<size_t>(text).value_or(0);
  if (size == 0) {
    return invalid_argument("discovery: size key is bad (\"" + text + "\")");
  }
  return size;
}

Result<std::vector<Registered>> first_registered(std::vector<Registered> all, size_t size,
                                                 const std::string& id) {
  std::sort(all.begin(), all.end(),
            [](const Registered& a, const Registered& b) { return a.created < b.created; });
  const auto own = std::find_if(all.begin(), all.end(),
                                [&](const Registered& member) { return member.id == id; });
  const auto place = static_cast<size_t>(own - all.begin());
  if (place >= size) {
    return Status(StatusCode::kFailedPrecondition, "discovery: cluster is full");
  }
  if (all.size() > size) all.resize(size);
  return all;
}

Result<membership::InitialCluster> discover_by_cluster(const Options& options,
                                                       const log::Logger& logger) {
  const std::vector<std::string> urls = url_texts(options.initial_advertise_peer_urls);
  const membership::InitialCluster self = {{options.name, urls}};
  Result<std::unique_ptr<Service>> service = Service::open(options.discovery);
  if (!service.ok()) return service.status();
  const uint64_t id = membership::member_id(urls, options.initial_cluster_token);
  Discovery discovery(**service, options.discovery, to_hex(id), logger);
  Result<membership::InitialCluster> cluster = discovery.join(membership::to_text(self));
  if (cluster.ok()) {
    LOG_INFO(logger, "discovery got cluster successfully",
             {"initial-cluster", membership::to_text(*cluster)});
  }
  return cluster;
}

}  // namespace gatehouse::member
