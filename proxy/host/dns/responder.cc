#include "proxy/host/dns/responder.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/prefix.h"
#include "proxy/host/dns/access_problem.h"

namespace gatehouse::dns {

namespace {

// In place of the host name that a query waits for.
constexpr std::string_view kAwaitKept = ".";

// A wider mirror matters when only it has a copy on disk, as after an upgrade.
mirror::MirrorList::Items mirrors_of(const mirror::Mirrors& mirrors, const Zones& zones) {
  mirror::MirrorList::Items found;
  const std::string begin = zones.prefix + '/';
  const std::string end = prefix_end(begin);
  const auto list = mirrors.list();
  for (const auto& mirror : *list) {
    if (!mirror->automatic() && mirror->range().covers({begin, end})) {
      found.insert(found.begin(), mirror);
    }
  }
  CHECK_MSG(!found.empty(), "no mirror has the keys of DNS");
  return found;
}

}  // namespace

Responder::Responder(env::Executor& executor, Zones zones, const mirror::Mirrors& mirrors,
                     rpc::CallTarget& members, metrics::Registry& registry, log::Logger logger)
    : executor_(executor),
      zones_(std::move(zones)),
      max_stale_ms_(mirrors.options().max_stale_ms),
      mirrors_(mirrors_of(mirrors, zones_)),
      metrics_(registry),
      logger_(std::move(logger)),
      leases_(executor, members),
      wake_(std::make_shared<mirror::Wake>(executor, [this] { update_index(); })),
      random_(executor.now_us()) {
  mirrors_.front()->listeners.add(wake_);
  update_index();
}

Responder::~Responder() {
  mirrors_.front()->listeners.remove(wake_);
  wake_->close();
}

void Responder::keep_instances(kept::Host& host) {
  const auto index_again = [this] {
    indexed_.reset();
    update_index();
  };
  kept_.emplace(executor_, host, index_again);
  index_again();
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
  const mirror::Mirror& source = update_index();
  const int64_t age_ms = static_cast<int64_t>(executor_.now_ms()) - source.fresh_ms();
  const bool stale = max_stale_ms_ != 0 && age_ms > static_cast<int64_t>(max_stale_ms_);
  // What is not ours is refused whatever the mirror has.
  if ((is_readable(source) && !stale) || zones_.around(question.name) == nullptr) {
    if (const Answer* const cached = cache_.find(question)) return *cached;
    const auto seed = static_cast<uint32_t>(random_());
    return cache_.insert(question, look_up(query, index_, indexed_->revision, logger_, seed));
  }
  LOG_WARN_LIMITED(logger_, "cannot answer DNS queries: the mirror of the DNS keys is unavailable",
                   {"prefix", source.prefix()}, {"state", mirror::state_name(source.state())},
                   {"stale", stale}, {"reason", access_problem(source, zones_.is_public)});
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

bool Responder::is_readable(const mirror::Mirror& mirror) const {
  return mirror.serving(zones_.is_public) || mirror.state() == mirror::State::kFromDisk ||
         (mirror.state() == mirror::State::kDnsOnly &&
          (zones_.is_public || mirror.saved_without_auth()));
}

const mirror::Mirror& Responder::update_index() {
  constexpr uint64_t kKeepMs = 30'000;
  if (executor_.now_ms() >= vicinity_until_ms_) {
    index_.set_vicinity(Vicinity::of_this_host());
    vicinity_until_ms_ = executor_.now_ms() + kKeepMs;
  }
  const mirror::Mirror* source = mirrors_.front().get();
  for (const auto& wider : mirrors_) {
    const bool never_loaded =
        source->state() == mirror::State::kLoading && source->store.revision() == 0;
    if (never_loaded && is_readable(*wider)) source = wider.get();
  }
  if (auto view = source->store.view(); view != indexed_) {
    index_.update(kept_ ? kept_->merge(view->tree) : view->tree);
    indexed_ = std::move(view);
    cache_.clear();
  }
  return *source;
}

void Responder::count(const Query& query, Rcode rcode) {
  const std::string_view type = query.question ? type_name(query.question->type) : "other";
  const auto [counter, is_new] = counters_.try_emplace({type, rcode});
  if (is_new) counter->second = metrics_.requests.with({type, rcode_name(rcode)});
  counter->second.add();
}

}  // namespace gatehouse::dns
