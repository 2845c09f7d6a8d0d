// DnsSearch: asks the nameservers for the first of several names that has records.
//
//   a nameserver                       then
//   returns records                    they are the result
//   fails, or refers elsewhere         the next nameserver is asked; after the last, the next name
//   is slow                            the next nameserver is asked too
//   denies the name                    the next name is tried
//
// A later name wins, and a search fails, only when no earlier name may still be answered, because a
// public nameserver may deny a name that a slow private one knows. Such a denial only lets the next
// name be asked for in advance.
//
// Some networks drop the queries for one address family. So once a name has an address that this
// host has a route to, or its A query has shown that it does not exist, the other type gets only
// NameConfig::other_family_ms.
//
// The channels of c-ares are not used: they discard late replies, and their rules for errors and
// search domains vary between versions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/loop/dns_exchange.h"

namespace gatehouse::loop {

class DnsSearch {
 public:
  // At least one record. NotFound if every name was denied, otherwise Unavailable.
  using Answer = Result<std::vector<DnsRecord>>;

  // All `types` of a name are asked for at once. `config` must outlive the search.
  DnsSearch(const NameConfig& config, std::vector<std::string> names, std::vector<DnsType> types);

  // Blocks until the search has ended.
  Answer wait();

  // For an event loop: call advance() to begin, and then whenever fd() is readable or due_ms() has
  // come, until it returns the answer.
  std::optional<Answer> advance(uint64_t now_ms);
  int fd() const { return epoll_.get(); }
  uint64_t due_ms() const;

 private:
  // For one name and type: an exchange with each nameserver that was asked so far.
  using Question = std::vector<DnsExchange>;

  // One of the names.
  struct Candidate {
    std::vector<Question> questions;  // by type
    uint64_t cutoff_ms = UINT64_MAX;  // when its remaining questions are abandoned
    bool cut_off = false;
  };

  void ask(Question& question, const DnsQuery& query, uint64_t now_ms);

  const NameConfig& config_;
  const std::vector<std::string> names_;
  const std::vector<DnsType> types_;
  const UniqueFd epoll_;
  std::vector<Candidate> candidates_;  // the names that were asked for so far
};

}  // namespace gatehouse::loop
