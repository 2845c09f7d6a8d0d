#include "tests/sim/system/write_audit.h"

#include <algorithm>

#include "common/base/ascii.h"
#include "etcd/key_value.h"

namespace gatehouse::system_sim {
namespace {

constexpr std::string_view kTagStart = "<write ";
// A cancellation reaches the proxy within this time, which is twice the longest delay of a packet.
constexpr uint64_t kCancellationMs = 20;

}  // namespace

WriteAudit::WriteAudit(World& world, HostId proxy) : world_(world), proxy_(proxy) {
  // A tag that is split between two frames is missed, so that write is checked less strictly.
  world.kernel.sockets().set_tap([this](const Sockets::Flow& flow, std::string_view bytes) {
    if (flow.from != proxy_ || flow.to == kClientHost) return;
    for (size_t at = bytes.find(kTagStart); at != std::string_view::npos;
         at = bytes.find(kTagStart, at + 1)) {
      if (const std::optional<Id> id = id_in(bytes.substr(at))) on_sent(*id, flow);
    }
  });
}

WriteAudit::Id WriteAudit::begin(const Session& session) {
  writes_.push_back({&session, world_.ledger.epoch(), world_.acknowledged});
  return writes_.size() - 1;
}

std::string WriteAudit::tag_of(Id id) { return std::string(kTagStart) + std::to_string(id) + ">"; }

std::optional<WriteAudit::Id> WriteAudit::id_in(std::string_view text) const {
  if (!text.starts_with(kTagStart)) return std::nullopt;
  text.remove_prefix(kTagStart.size());
  const size_t end = text.find('>');
  if (end == std::string_view::npos) return std::nullopt;
  const std::optional<Id> id = ascii::parse_integer<Id>(text.substr(0, end));
  CHECK(!id || *id < writes_.size());
  return id;
}

std::optional<WriteAudit::Id> WriteAudit::id_of(const Change& change) const {
  etcd::KeyValue pair;
  return etcd::parse_key_value(change.record, pair) ? id_in(pair.value) : std::nullopt;
}

void WriteAudit::on_sent(Id id, const Sockets::Flow& flow) {
  Kernel& kernel = world_.kernel;
  Write& write = writes_[id];
  kernel.note("write is sent", flow.to, id, flow.connection);
  write.member = flow.to;
  write.connection = flow.connection;
  if (write.given_up_ms == kNever) return;
  if (kernel.now_ms() > std::max(write.given_up_ms, kernel.thawed_ms(proxy_)) + kCancellationMs) {
    fail(id, "was sent after its client had given up");
  }
}

void WriteAudit::on_acknowledged(Id id, int64_t revision) {
  if (writes_[id].epoch != world_.ledger.epoch()) return;  // the restore may have discarded it
  ++world_.counts.answers;
  world_.acknowledged = std::max(world_.acknowledged, revision);
  if (revision <= writes_[id].acknowledged) return fail(id, "was ordered before an earlier answer");
  const Change* change = world_.history().next("", revision - 1);
  if (change == nullptr || change->revision != revision || id_of(*change) != id) {
    fail(id, "is not stored at its acknowledged revision " + std::to_string(revision));
  }
}

void WriteAudit::on_given_up(Id id) {
  world_.kernel.note("write is given up", 0, id);
  writes_[id].given_up_ms = world_.kernel.now_ms();
  writes_[id].first_successor = writes_.size();
}

void WriteAudit::check_history() {
  std::vector<Id> applied;
  uint64_t applied_anyway = 0;
  for (const Change& change : world_.history().changes) {
    const std::optional<Id> id = id_of(change);
    if (!id) continue;
    const Write& write = writes_[*id];
    for (const Id earlier : applied) {
      if (earlier == *id) return fail(*id, "was applied twice");
      const Write& other = writes_[earlier];
      if (change.seen_ms < faults_from_ms_ && earlier >= write.first_successor &&
          other.session == write.session && other.member == write.member &&
          other.connection != write.connection) {
        return fail(*id, "was given up, and then overtaken by write " + std::to_string(earlier));
      }
    }
    applied.push_back(*id);
    applied_anyway += write.given_up_ms != kNever;
  }
  const auto unsent = std::ranges::count(writes_, HostId{0}, &Write::member);
  world_.kernel.count("neighbor/writes that were never sent", static_cast<uint64_t>(unsent));
  world_.kernel.count("neighbor/writes that were given up but applied", applied_anyway);
}

void WriteAudit::fail(Id id, const std::string& what) {
  world_.kernel.fail_safety("write " + std::to_string(id) + " " + what);
}

}  // namespace gatehouse::system_sim
