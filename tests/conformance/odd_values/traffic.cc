// Odd requests through all members of one cluster at once, whatever becomes of the members, until
// the standard input ends.
//
//   conformance-odd-traffic [--with-3.6] --seed=N HOST:PORT...
//
// --with-3.6 leaves out what members of etcd 3.6 do not agree on among themselves.
// Prints how many there were. What the members have then is for the caller to compare.
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "tests/conformance/odd_values/member.h"
#include "tests/conformance/odd_values/requests.h"

namespace gatehouse::conformance {
namespace {

constexpr int kClients = 4;
constexpr std::chrono::milliseconds kTimeout{2000};
constexpr std::chrono::milliseconds kRetry{200};
constexpr std::chrono::milliseconds kPauseWithoutAnswer{20};

struct Counts {
  std::atomic<int64_t> answered{0};
  std::atomic<int64_t> refused{0};
  std::atomic<int64_t> unanswered{0};
};

class Client {
 public:
  Client(uint64_t seed, bool with_36, const std::vector<std::string>& endpoints, Counts& counts)
      : draw_(seed), counts_(counts) {
    draw_.share_the_store();
    if (with_36) draw_.let_transactions_read_the_present();
    for (const std::string& each : endpoints) {
      members_.push_back(std::make_unique<Member>(each, kTimeout, kRetry));
    }
  }

  void run(const std::atomic<bool>& over) {
    while (!over) step();
  }

 private:
  void step() {
    const Member& member = *members_[static_cast<size_t>(draw_.below(std::ssize(members_)))];
    const int64_t kind = draw_.below(100);
    if (kind < 15) return ask(member, *member.kv, &pb::KV::Stub::Range, draw_.range());
    if (kind < 40) return ask(member, *member.kv, &pb::KV::Stub::Put, draw_.put());
    if (kind < 47) return ask(member, *member.kv, &pb::KV::Stub::DeleteRange, draw_.remove());
    if (kind < 90) return ask(member, *member.kv, &pb::KV::Stub::Txn, draw_.txn());
    if (kind < 93) return ask(member, *member.lease, &pb::Lease::Stub::LeaseGrant, draw_.grant());
    if (kind < 95) return ask(member, *member.lease, &pb::Lease::Stub::LeaseRevoke, draw_.revoke());
    if (kind < 98) return put_for_a_moment(member);
    ask(member, *member.kv, &pb::KV::Stub::Compact, draw_.compaction());
  }

  // Ends while the requests go on: whoever leads then has to end it.
  void put_for_a_moment(const Member& member) {
    pb::LeaseGrantRequest grant;
    grant.set_id(20'000 + draw_.below(50));
    grant.set_ttl(1 + draw_.below(3));
    ask(member, *member.lease, &pb::Lease::Stub::LeaseGrant, grant);
    pb::PutRequest put;
    put.set_key("moment/" + std::to_string(grant.id()));
    put.set_lease(grant.id());
    ask(member, *member.kv, &pb::KV::Stub::Put, put);
  }

  template <class Stub, class Method, class Request>
  void ask(const Member& member, Stub& stub, Method method, const Request& request) {
    const Answer answer = member.ask(stub, method, request);
    draw_.at_revision(answer.header.revision());
    switch (answer.status.error_code()) {
      case grpc::StatusCode::OK:
        ++counts_.answered;
        break;
      case grpc::StatusCode::UNAVAILABLE:
      case grpc::StatusCode::DEADLINE_EXCEEDED:
        ++counts_.unanswered;
        std::this_thread::sleep_for(kPauseWithoutAnswer);
        break;
      default:
        ++counts_.refused;
    }
  }

  OddRequests draw_;
  Counts& counts_;
  std::vector<std::unique_ptr<Member>> members_;
};

void run(uint64_t seed, bool with_36, const std::vector<std::string>& endpoints) {
  Counts counts;
  std::atomic<bool> over = false;
  std::vector<std::thread> clients;
  for (uint64_t i = 0; i < kClients; ++i) {
    clients.emplace_back([&, i] { Client(seed + i, with_36, endpoints, counts).run(over); });
  }
  while (std::getchar() != EOF) {
  }
  over = true;
  for (std::thread& each : clients) each.join();
  std::printf("%lld answered, %lld refused, %lld without an answer\n",
              static_cast<long long>(counts.answered), static_cast<long long>(counts.refused),
              static_cast<long long>(counts.unanswered));
}

}  // namespace
}  // namespace gatehouse::conformance

int main(int argc, char** argv) {
  constexpr std::string_view kSeed = "--seed=";
  const bool with_36 = argc > 1 && std::string_view(argv[1]) == "--with-3.6";
  if (with_36) ++argv, --argc;
  if (argc < 3 || !std::string_view(argv[1]).starts_with(kSeed)) {
    std::fprintf(stderr, "usage: %s [--with-3.6] --seed=N HOST:PORT...\n", argv[0]);
    return 2;
  }
  gatehouse::conformance::run(std::strtoull(argv[1] + kSeed.size(), nullptr, 10), with_36,
                              {argv + 2, argv + argc});
}
