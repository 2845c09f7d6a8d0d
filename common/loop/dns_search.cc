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
  for (std::vector<Question>& of_name : questions_) {
    for (Question& question : of_name) {
      for (DnsExchange& exchange : question) exchange.advance(now_ms);
    }
  }
  Status failure = not_found("no such host");
  bool may_appear = false;
  for (size_t name = 0; name < names_.size(); ++name) {
    if (name == questions_.size()) questions_.emplace_back(types_.size());
    for (size_t type = 0; type < types_.size(); ++type) {
      ask(questions_[name][type], {names_[name], types_[type]}, now_ms);
    }
    NameProgress progress = progress_of(questions_[name]);
    if (progress.undecided) return std::nullopt;
    if (!progress.records.empty()) return std::move(progress.records);
    if (progress.failure != nullptr)
      failure = unavailable(progress.failure + (" for " + names_[name]));
    may_appear |= progress.may_appear;
  }
  if (may_appear) return std::nullopt;
  return failure;
}

uint64_t DnsSearch::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const std::vector<Question>& of_name : questions_) {
    for (const Question& question : of_name) {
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
