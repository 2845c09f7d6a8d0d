#include "proxy/upstream/endpoint_list.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "etcd/history.h"

namespace gatehouse::upstream {
namespace {

using Row = EndpointList::Row;

// A member behind a load balancer is forgotten when no loop has probed it for this long.
constexpr uint64_t kForgetMemberMs = 600'000;

// `Range` may be const.
template <typename Range, typename Value, typename Projection>
auto* find_in(Range& range, const Value& value, Projection projection) {
  const auto found = std::ranges::find(range, value, projection);
  return found != range.end() ? &*found : nullptr;
}

bool is_ipv6(const Row& row) { return row.ip.find(':') != std::string::npos; }

bool is_other_family_of(const Row& row, const Row& other) {
  return is_ipv6(row) != is_ipv6(other) && row.reported.member_id != 0 &&
         row.reported.member_id == other.reported.member_id && row.has_cluster_of(other.reported);
}

void mark_spares(std::vector<Row>& rows) {
  std::vector<Row*> listed;
  size_t ipv6 = 0;
  for (Row& row : rows) {
    if (!row.listed) continue;
    listed.push_back(&row);
    ipv6 += is_ipv6(row) ? 1 : 0;
  }
  const size_t members = std::max(ipv6, listed.size() - ipv6);
  // In a tie, the addresses in use stay in use.
  std::ranges::stable_sort(listed, {}, [](const Row* row) {
    return std::tuple(!row->reported.history.current(), row->reported_ms == 0, row->spare);
  });
  std::vector<const Row*> counted;
  for (Row* row : listed) {
    const auto is_twin = [row](const Row* other) { return is_other_family_of(*row, *other); };
    row->spare = std::ranges::any_of(counted, is_twin) ||
                 (!row->reported.history.current() && counted.size() >= members);
    if (!row->spare) counted.push_back(row);
  }
}

}  // namespace

bool Identity::has_cluster_of(const Identity& other) const {
  return history.id() == other.history.id() && history.cluster_id() == other.history.cluster_id();
}

bool Identity::contradicts(const Identity& other) const {
  return etcd::histories_differ(history.id(), other.history.id()) ||
         etcd::histories_differ(history.cluster_id(), other.history.cluster_id());
}

const Health* Row::health_of(const Identity& identity) const {
  return has_cluster_of(identity) ? find_in(members, identity.member_id, &Health::member_id)
                                  : nullptr;
}

const EndpointList::Name* EndpointList::find(const std::string& name) const {
  return find_in(names_, name, &Name::text);
}

const Row* EndpointList::find(const EndpointId& id) const {
  const Name* const name = find(id.name);
  return name != nullptr ? find_in(name->rows, id.ip, &Row::ip) : nullptr;
}

EndpointList::Name* EndpointList::find_name(const std::string& name) {
  return find_in(names_, name, &Name::text);
}

Row* EndpointList::find_row(const EndpointId& id) {
  Name* const name = find_name(id.name);
  return name != nullptr ? find_in(name->rows, id.ip, &Row::ip) : nullptr;
}

bool EndpointList::serves(const Row& row) const {
  return row.reported.history.current() && !choice_.excludes(row.reported.history);
}

bool EndpointList::is_connected() const {
  return std::ranges::any_of(names_, [this](const Name& name) {
    return std::ranges::any_of(name.rows, [this](const Row& row) { return serves(row); });
  });
}

bool EndpointList::is_contradicted(const Row& row, const Identity& identity) const {
  return !row.connected.empty() && identity.contradicts(row.reported) &&
         !choice_.excludes(row.reported.history);
}

EndpointList::Trust EndpointList::trust(const EndpointId& id, const Identity& identity) const {
  const Row* const row = find(id);
  if (row == nullptr) return Trust::kRefuse;
  if (is_contradicted(*row, identity)) return Trust::kContradicted;
  const Name& name = *find(id.name);
  // Cluster and member IDs prove nothing: all servers with the same configuration share them.
  const uint64_t history = identity.history.id();
  const bool known = history == row->reported.history.id() || history == choice_.id();
  if (id.ip.empty() || (history != 0 && known)) return Trust::kAccept;
  const bool replaced = row->reported_ms != 0 && !row->has_cluster_of(identity);
  const uint64_t confirmed_until_ms = name.resolved_ms + (replaced ? 0 : kFreshLookupMs);
  if (row->listed && identity.dialed_ms <= confirmed_until_ms) return Trust::kAccept;
  if (identity.certified && (!replaced || !name.lookup_error.ok())) return Trust::kAccept;
  return row->listed && name.lookup_error.ok() ? Trust::kAwaitLookup : Trust::kRefuse;
}

void EndpointList::set_names(const std::vector<std::string>& names, uint64_t now_ms) {
  CHECK(!names.empty());
  const std::vector<Name> before = std::exchange(names_, {});
  for (const std::string& text : names) {
    if (find(text) != nullptr) continue;
    if (const Name* const known = find_in(before, text, &Name::text)) {
      names_.push_back(*known);
    } else {
      names_.push_back({text, {Row{.lost_ms = now_ms}}});
    }
  }
  await_first_reports(now_ms);
}

void EndpointList::choose_again(uint64_t now_ms) {
  bool has_alternative = false;
  for (const Name& name : names_) {
    for (const Row& row : name.rows) {
      const ReportedHistory& report = row.reported.history;
      // etcd may hide its leader from the proxy.
      if (serves(row) && (report.id() == 0 || report.active(now_ms))) return;
      has_alternative = has_alternative || row.pending || (report.current() && !serves(row));
    }
  }
  if (!has_alternative) return;
  choice_.forget();
  await_first_reports(now_ms);
}

void EndpointList::request_lookup(const std::string& name, Lookup when) {
  if (Name* const found = find_name(name)) found->wanted = std::max(found->wanted, when);
}

void EndpointList::on_lookup(const std::string& name, Result<std::vector<std::string>> ips,
                             uint64_t now_ms) {
  Name* const found = find_name(name);
  if (found == nullptr) return;
  found->wanted = Lookup::kNone;
  found->lookup_error = ips.status();
  if (!ips.ok()) return;
  CHECK(!ips->empty());
  std::vector<Row>& rows = found->rows;
  const bool first = rows.front().ip.empty();
  const uint64_t vouched_until_ms = std::exchange(found->resolved_ms, now_ms) + kFreshLookupMs;
  // Nameservers rotate their answers, which must not change the addresses that are used.
  std::stable_partition(ips->begin(), ips->end(), [&](const std::string& ip) {
    return find_in(rows, ip, &Row::ip) != nullptr;
  });
  ips->resize(std::min(ips->size(), kMaxAddressesPerName));
  for (Row& row : rows) {
    row.listed = std::ranges::count(*ips, row.ip) > 0;
    // A reconnection follows DNS, even if it has been quicker than the lookup.
    if (!row.listed && !row.ip.empty() && row.reported.dialed_ms > vouched_until_ms) {
      row.reported.history.on_disconnected();
    }
  }
  for (const std::string& ip : *ips) {
    if (find_in(rows, ip, &Row::ip) == nullptr) rows.push_back({.ip = ip, .lost_ms = now_ms});
  }
  if (first) await_first_reports(now_ms);
}

void EndpointList::on_report(const EndpointId& id, const Identity& identity, uint64_t now_ms) {
  Row* const row = find_row(id);
  if (row == nullptr) return;
  Identity& reported = row->reported;
  if (is_contradicted(*row, identity)) return;
  const bool same = row->has_cluster_of(identity);
  const bool outdated =
      !same && reported.history.current() && identity.dialed_ms <= reported.dialed_ms;
  if (identity.contradicts(reported)) {
    if (outdated) return;
    row->connected.clear();
  }
  if (std::ranges::count(row->connected, identity.reporter) == 0) {
    row->connected.push_back(identity.reporter);
  }
  if (outdated) return;
  if (!same) row->members.clear();
  reported.history.update(identity.history, now_ms);
  reported.member_id = identity.member_id;
  reported.dialed_ms = std::max(reported.dialed_ms, identity.dialed_ms);
  row->reported_ms = std::max<uint64_t>(now_ms, 1);
  row->pending = false;
}

void EndpointList::on_lost(const EndpointId& id, const Identity& identity, uint64_t now_ms,
                           bool suspended) {
  Row* const row = find_row(id);
  if (row == nullptr) return;
  row->pending = false;
  if (!suspended) std::erase(row->connected, identity.reporter);
  if (!identity.history.current() || !row->has_cluster_of(identity)) return;
  row->reported.history.on_disconnected();
  row->lost_ms = std::max(row->lost_ms, now_ms);
}

void EndpointList::set_ejected(const EndpointId& id, bool ejected) {
  if (Row* const row = find_row(id)) row->ejected = ejected;
}

Health* EndpointList::health_of(const EndpointId& id, const Identity& identity, uint64_t now_ms) {
  Row* const row = find_row(id);
  if (row == nullptr || !row->has_cluster_of(identity)) return nullptr;
  if (Health* const known = find_in(row->members, identity.member_id, &Health::member_id)) {
    return known;
  }
  std::erase_if(row->members, [now_ms](const Health& each) {
    return each.answered_ms + kForgetMemberMs < now_ms;
  });
  return &row->members.emplace_back(Health{.member_id = identity.member_id});
}

void EndpointList::settle(uint64_t now_ms) {
  for (Name& name : names_) mark_spares(name.rows);
  if (now_ms >= first_choice_ms_ || has_first_reports()) first_choice_ms_ = 0;
  if (first_choice_ms_ == 0) choice_.update(votes(), now_ms);
  for (Name& name : names_) remove_unlisted(name);
}

void EndpointList::await_first_reports(uint64_t now_ms) {
  size_t endpoints = 0;
  for (const Name& name : names_) endpoints += std::ranges::count(name.rows, true, &Row::listed);
  const bool unchosen = choice_.id() == 0 && choice_.cluster_id() == 0;
  if (unchosen && endpoints > 1) first_choice_ms_ = now_ms + kFirstReportsMs;
}

std::vector<ReportedHistory> EndpointList::votes() const {
  std::vector<ReportedHistory> reports;
  for (const Name& name : names_) {
    for (const Row& row : name.rows) {
      const bool present = row.listed || row.reported.history.current();
      if (present && !row.spare) reports.push_back(row.reported.history);
    }
  }
  return reports;
}

// The reports that are still missing cannot change the first choice.
bool EndpointList::has_first_reports() const {
  const std::vector<ReportedHistory> reports = votes();
  const auto is_decisive = [&](const ReportedHistory& own) {
    const auto same = std::ranges::count_if(reports, [&](const ReportedHistory& other) {
      return own.id() != 0 ? other.id() == own.id() : other.cluster_id() == own.cluster_id();
    });
    return own.current() && 2 * same > std::ssize(reports);
  };
  const auto is_pending = [](const Name& name) {
    return std::ranges::any_of(name.rows, [](const Row& row) { return row.listed && row.pending; });
  };
  return std::ranges::none_of(names_, is_pending) || std::ranges::any_of(reports, is_decisive);
}

void EndpointList::remove_unlisted(Name& name) const {
  const bool replaced =
      std::ranges::any_of(name.rows, [&](const Row& row) { return row.listed && serves(row); });
  std::erase_if(name.rows,
                [&](const Row& row) { return !row.listed && (replaced || !serves(row)); });
}

}  // namespace gatehouse::upstream
