#include "common/loop/dns_search.h"

#include <sys/epoll.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace gatehouse::loop {
namespace {

using ExchangeState = DnsExchange::State;

const DnsExchange* first_in(const std::vector<DnsExchange>& exchanges, ExchangeState state) {
  const auto found = std::ranges::find(exchanges, state, &DnsExchange::state);
  return found != exchanges.end() ? &*found : nullptr;
}

bool is_answered(const std::vector<DnsExchange>& exchanges) {
  return first_in(exchanges, ExchangeState::kFound) != nullptr ||
         first_in(exchanges, ExchangeState::kDenied) != nullptr;
}

// What is known of one name.
struct NameProgress {
  std::vector<DnsRecord> records;
  bool undecided = false;   // a reply that is needed to go on is outstanding
  bool may_appear = false;  // a nameserver before the one that denied it has yet to reply
  const char* failure = nullptr;
};

NameProgress progress_of(const std::vector<std::vector<DnsExchange>>& questions) {
  NameProgress progress;
  std::optional<size_t> source;  // a nameserver that knows the name
  for (const auto& question : questions) {
    const DnsExchange* const found = first_in(question, ExchangeState::kFound);
    if (found == nullptr) continue;
    source = static_cast<size_t>(found - question.data());
    progress.records.insert(progress.records.end(), found->records().begin(),
                            found->records().end());
  }
  for (const auto& question : questions) {
    if (first_in(question, ExchangeState::kFound) != nullptr) continue;
    const DnsExchange* const denied = first_in(question, ExchangeState::kDenied);
    const DnsExchange* const waiting = first_in(question, ExchangeState::kWaiting);
    const DnsExchange* const silent = first_in(question, ExchangeState::kTimedOut);
    if (waiting != nullptr && denied == nullptr) {
      progress.undecided = true;
    } else if (silent != nullptr && (denied == nullptr || silent < denied)) {
      progress.failure = "no answer";  // so a later nameserver's denial proves nothing
    } else if (denied == nullptr) {
      progress.failure = "server failure";
    }
    if (waiting != nullptr && denied != nullptr && waiting < denied) {
      progress.may_appear = true;
      // A nameserver that has returned one address family may be about to return the other.
      progress.undecided |= source && *source < question.size() &&
                            question[*source].state() == ExchangeState::kWaiting;
    }
  }
  return progress;
}

// Whether the A query got NXDOMAIN, from a nameserver that no earlier one can still contradict.
// The AAAA query does not count: some nameservers answer it so for a name that has only A records
// (RFC 4074, section 4.2).
bool is_nonexistent(const std::vector<std::vector<DnsExchange>>& questions,
                    const std::vector<DnsType>& types) {
  const auto type = std::ranges::find(types, DnsType::kA);
  if (type == types.end()) return false;
  const std::vector<DnsExchange>& ipv4 = questions[static_cast<size_t>(type - types.begin())];
  const DnsExchange* const denied = first_in(ipv4, ExchangeState::kDenied);
  if (denied == nullptr || !denied->no_such_name()) return false;
  return std::ranges::none_of(questions, [server = denied - ipv4.data()](const auto& question) {
    const DnsExchange* const waiting = first_in(question, ExchangeState::kWaiting);
    return waiting != nullptr && waiting - question.data() < server;
  });
}

}  // namespace

DnsSearch::DnsSearch(const NameConfig& config, std::vector<std::string> names,
                     std::vector<DnsType> types)
    : config_(config),
      names_(std::move(names)),
      types_(std::move(types)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)) {}

void DnsSearch::ask(Question& question, const DnsQuery& query, uint64_t now_ms) {
  while (question.size() < config_.servers.size() && !is_answered(question) &&
         (question.empty() || question.back().slow() ||
          question.back().state() != ExchangeState::kWaiting)) {
    question.emplace_back(fd(), config_, config_.servers[question.size()], query, now_ms);
  }
}

std::optional<DnsSearch::Answer> DnsSearch::advance(uint64_t now_ms) {
  if (!epoll_.valid()) return unavailable("cannot open a file descriptor");
  for (Candidate& candidate : candidates_) {
    candidate.cut_off = now_ms >= candidate.cutoff_ms;
    for (Question& question : candidate.questions) {
      for (DnsExchange& exchange : question) exchange.advance(now_ms);
      const bool answered = is_answered(question);
      for (DnsExchange& exchange : question) {
        if (answered) exchange.limit_to_one_attempt();
        if (candidate.cut_off || exchange.is_overdue(now_ms)) exchange.abandon();
      }
    }
  }
  Status failure = not_found("no such host");
  bool may_appear = false;  // an earlier name
  for (size_t name = 0; name < names_.size(); ++name) {
    if (name == candidates_.size()) candidates_.push_back({std::vector<Question>(types_.size())});
    Candidate& candidate = candidates_[name];
    for (size_t type = 0; type < types_.size() && !candidate.cut_off; ++type) {
      ask(candidate.questions[type], {names_[name], types_[type]}, now_ms);
    }
    NameProgress progress = progress_of(candidate.questions);
    const bool found = !progress.records.empty();
    const bool nonexistent = !found && is_nonexistent(candidate.questions, types_);
    const auto is_reachable = [this](const DnsRecord& each) {
      return config_.has_route(each.value);
    };
    if (nonexistent ||
        (progress.undecided && std::ranges::any_of(progress.records, is_reachable))) {
      candidate.cutoff_ms = std::min(candidate.cutoff_ms, now_ms + config_.other_family_ms);
    }
    if (found && (progress.undecided || may_appear)) return std::nullopt;
    if (found) return std::move(progress.records);
    // The search goes on past a nonexistent name, so that the waits for AAAA replies overlap.
    if (progress.undecided && !nonexistent) return std::nullopt;
    if (progress.failure != nullptr)
      failure = unavailable(progress.failure + (" for " + names_[name]));
    may_appear |= progress.may_appear || progress.undecided;
  }
  if (may_appear) return std::nullopt;
  return failure;
}

uint64_t DnsSearch::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Candidate& candidate : candidates_) {
    if (!candidate.cut_off) due = std::min(due, candidate.cutoff_ms);
    for (const Question& question : candidate.questions) {
      for (const DnsExchange& exchange : question) due = std::min(due, exchange.due_ms());
    }
  }
  return due;
}

DnsSearch::Answer DnsSearch::wait() {
  const auto began = std::chrono::steady_clock::now();
  while (true) {
    const auto now_ms = static_cast<uint64_t>((std::chrono::steady_clock::now() - began) /
                                              std::chrono::milliseconds(1));
    if (std::optional<Answer> answer = advance(now_ms)) return *std::move(answer);
    epoll_event ready{};
    epoll_wait(fd(), &ready, 1, static_cast<int>(due_ms() - now_ms));
  }
}

}  // namespace gatehouse::loop
