#include "proxy/host/dns/responder.h"

#include <algorithm>

namespace gatehouse::dns {

namespace {

// In place of the host name that a query waits for.
constexpr std::string_view kAwaitKept = ".";

}  // namespace

Responder::Responder(env::Executor& executor, Zones zones, sources::RecordSource& records,
                     rpc::CallTarget& members, metrics::Registry& registry, log::Logger logger)
    : executor_(executor),
      zones_(std::move(zones)),
      records_(records),
      metrics_(registry),
      logger_(std::move(logger)),
      leases_(executor, members),
      random_(executor.now_us()) {
  records_.set_listener([this] { update_index(); });
  update_index();
}

Responder::~Responder() { records_.set_listener(nullptr); }

void Responder::keep_instances(sources::KeptContext& host) {
  kept_.emplace(executor_, host, [this] { update_index(/*kept_changed=*/true); });
  update_index(/*kept_changed=*/true);
}

std::string Responder::respond(std::string_view message, Transport transport,
                               std::string* awaited) {
  const uint64_t started_us = executor_.now_us();
  const std::optional<Query> query = parse_query(message);
  if (!query) {
    metrics_.dropped.add();
    return {};
  }
  const Answer& found = answer(*query);
  // It can wait only once, and an alias needs that for its target.
  const std::optional<Name> alias = external_alias(*query, found.response);
  if (kept_ && kept_->use(found.paths, awaited != nullptr && !alias)) {
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): use() is true only if it may wait
    *awaited = kAwaitKept;
    return {};
  }
  std::optional<Response> completed;
  if (alias || !found.leases.empty()) {
    Response& copy = completed.emplace(found.response);
    for (const int64_t lease : found.leases) {
      copy.ttl_s = std::min(copy.ttl_s, leases_.seconds_left(lease));
    }
    if (alias && !add_external_addresses(*alias, query->question->type, copy, awaited)) return {};
  }
  const Response& response = completed ? *completed : found.response;
  const size_t most = transport == Transport::kLoopbackUdp ? kMaxLoopbackUdpBytes : kMaxUdpBytes;
  std::string bytes = encode_response(
      *query, response, transport == Transport::kTcp ? kMaxTcpBytes : udp_limit(*query, most));
  count(*query, response.rcode);
  metrics_.seconds.observe(static_cast<double>(executor_.now_us() - started_us) / 1e6);
  return bytes;
}

void Responder::wait(const std::string& awaited, UniqueFunction<void()> ready) {
  if (kept_ && awaited == kAwaitKept) return kept_->wait(std::move(ready));
  if (external_) external_->wait(awaited, std::move(ready));
}

const Answer& Responder::answer(const Query& query) {
  if (query.fault != Rcode::kNoError || !query.question) return failure(query.fault);
  const Question& question = *query.question;
  const Status ready = readiness();
  // A name outside the zones is refused whatever the records are.
  if (ready.ok() || zones_.around(question.name) == nullptr) {
    if (const Answer* const cached = cache_.find(question)) return *cached;
    const auto seed = static_cast<uint32_t>(random_());
    return cache_.insert(question, look_up(query, index_, records_.revision(), logger_, seed));
  }
  LOG_WARN_LIMITED(logger_, "cannot answer DNS queries: the mirror of the DNS keys is unavailable",
                   {"prefix", zones_.prefix + '/'}, {"reason", ready.message()});
  return failure(Rcode::kServFail);
}

const Answer& Responder::failure(Rcode rcode) {
  failure_.response.rcode = rcode;
  return failure_;
}

std::optional<Name> Responder::external_alias(const Query& query, const Response& response) const {
  if (!query.recursion_desired || !query.question || response.answers.empty()) return std::nullopt;
  const Type type = query.question->type;
  const Record& last = response.answers.back();
  if (last.type != Type::kCname || (type != Type::kA && type != Type::kAaaa)) return std::nullopt;
  size_t at = 0;
  std::optional<Name> target = Name::read(last.data, at);
  if (target && zones_.around(*target) != nullptr) target.reset();
  return target;
}

bool Responder::add_external_addresses(const Name& target, Type type, Response& response,
                                       std::string* awaited) {
  const std::string host = fold(target.text());
  if (!external_ || host.empty()) return true;
  if (external_->refresh(host) && awaited != nullptr) {
    *awaited = host;
    return false;
  }
  const loop::HostRecords records = external_->find(host);
  for (const std::string& address : records.addresses) {
    if ((address.size() == 4) != (type == Type::kA)) continue;
    response.answers.push_back({target, type, address});
    response.ttl_s = std::min(response.ttl_s, records.ttl_s);
  }
  return true;
}

void Responder::update_index(bool kept_changed) {
  constexpr uint64_t kKeepMs = 30'000;
  if (executor_.now_ms() >= vicinity_until_ms_) {
    index_.set_vicinity(Vicinity::of_this_host());
    vicinity_until_ms_ = executor_.now_ms() + kKeepMs;
  }
  if (!records_.refresh() && !kept_changed) return;
  index_.update(kept_ ? kept_->merge(records_.keys()) : records_.keys());
  cache_.clear();
}

void Responder::count(const Query& query, Rcode rcode) {
  const std::string_view type = query.question ? type_name(query.question->type) : "other";
  const auto [counter, is_new] = counters_.try_emplace({type, rcode});
  if (is_new) counter->second = metrics_.requests.with({type, rcode_name(rcode)});
  counter->second.add();
}

}  // namespace gatehouse::dns
