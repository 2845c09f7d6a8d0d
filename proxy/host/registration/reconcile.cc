#include "proxy/host/registration/reconcile.h"

#include <algorithm>

#include "common/base/check.h"

namespace gatehouse::agent {
namespace {

using State = Facts::State;
using Kind = Step::Kind;

bool is_down(State state) {
  return state == State::kFailing || state == State::kDrained || state == State::kRemoved;
}

bool wants_plain_key(const LocalInstance& instance, const Facts& facts) {
  return facts.state == State::kHealthy && instance.key != instance.keys.plain &&
         instance.key != instance.keys.full;
}

// A holder that is failing or drained keeps its name, which would otherwise hide its status.
bool has_listed_rival(const LocalInstance& instance, const Facts& facts) {
  return std::ranges::any_of(facts.findings, [&](const Finding& each) {
    return !each.marker && !each.ours &&
           (each.key == instance.keys.plain || each.key == instance.plain_status);
  });
}

// The name of an instance that other hosts keep is not free, although it has no record.
const Finding* kept_rival(const LocalInstance& instance, const Facts& facts) {
  const auto found = std::ranges::find_if(facts.findings, [&](const Finding& each) {
    return each.marker && each.key == instance.keys.plain && !each.record.host.empty() &&
           each.record.host != instance.host && each.process != Finding::Process::kSilent;
  });
  return instance.service.keep_s == 0 || found == facts.findings.end() ? nullptr : &*found;
}

std::string key_beside(const LocalInstance& instance, const Facts::Rival& rival) {
  const std::string& owner = instance.service.owner;
  if (!owner.empty() && !rival.record.owner.empty() && rival.record.owner != owner) {
    return instance.keys.full;
  }
  // With another port, it may be a second proxy's on this host. If it turns out to be the previous
  // process's, the instance returns to its plain name at once.
  const bool same =
      rival.record.host == instance.host && rival.record.port == instance.service.port;
  const bool yields = !same && !rival.lingering;
  return yields ? instance.keys.with_address : instance.keys.plain;
}

// An earlier process's marker serves until this one has a verdict, unless it has another name.
bool is_stale_marker(const LocalInstance& instance, const Facts& facts, const Finding& marker,
                     bool registered) {
  if (marker.record.host != instance.host || marker.record.keep_s == 0) return false;
  if (!possible_keys(instance).contains(marker.key)) {
    return marker.record.port == instance.service.port;
  }
  if (is_down(facts.state) || facts.state == State::kStopping) return true;
  return registered && (marker.key != instance.key || instance.service.keep_s == 0);
}

// Only its exact value or its lease proves that a record is ours to delete. Another one that leads
// to a drained address may belong to a running proxy, so the drain only waits for it.
void add_leftover_record(const LocalInstance& instance, const Facts& facts, const Finding& found,
                         const std::string& value, std::vector<Step>& steps) {
  const bool own_name = possible_keys(instance).contains(found.key);
  const bool whole_host = !facts.drained_domain.empty();
  const bool leads_here = found.record.host == instance.host &&
                          (whole_host || (found.record.port == instance.service.port &&
                                          directory_of(found.key) == instance.keys.directory));
  const bool drained = facts.state == State::kDrained && found.lease != 0;
  if ((own_name && instance.inherits && found.value == value) ||
      (drained && found.ours && (own_name || leads_here || whole_host))) {
    steps.push_back({Kind::kDeleteLeftoverRecord, found.key, found.value});
    if (found.record.keep_s == 0) return;
    steps.push_back({Kind::kDeleteLeftoverMarker, found.key, found.value, found.record.keep_s});
  } else if (drained && facts.restarted && leads_here) {
    steps.push_back({Kind::kAwaitLeftover, found.key});
  }
}

void add_registration(const LocalInstance& instance, const Facts& facts, const std::string& value,
                      std::vector<Step>& steps) {
  const bool keeps = instance.service.keep_s != 0;
  const bool displaced = wants_plain_key(instance, facts);
  if ((keeps || displaced) && !facts.surveyed && !facts.claimed) return;  // its name is in doubt
  steps.push_back({Kind::kPutRecord, instance.key, value});
  steps.push_back({Kind::kDeleteStatus, instance.key});
  // The marker follows the record, whose key may turn out to belong to another host.
  if (!keeps || facts.acknowledged == value) {
    steps.push_back({Kind::kSetMarker, instance.key, value, instance.service.keep_s});
  }

  const Finding* const rival = kept_rival(instance, facts);
  if (!displaced || rival == nullptr || has_listed_rival(instance, facts)) return;
  if (rival->process == Finding::Process::kUnprobed) steps.push_back({Kind::kProbe, rival->key});
}

}  // namespace

std::set<std::string> possible_keys(const LocalInstance& instance) {
  return {instance.keys.plain, instance.key, instance.keys.with_address, instance.keys.full};
}

// A directory can hold a whole fleet, so it is read only for what a restart or restore has left.
std::vector<Read> reads_for(const LocalInstance& instance, const Facts& facts) {
  using Repeat = Read::Repeat;
  const bool keeps = instance.service.keep_s != 0;
  const bool down = is_down(facts.state);
  const bool displaced = wants_plain_key(instance, facts);
  std::vector<Read> reads;
  for (const std::string& key : possible_keys(instance)) {
    const bool decides_name = key == instance.keys.plain && keeps && (down || displaced);
    // A restore can bring back a marker.
    const Repeat repeat = decides_name ? Repeat::kAtAudits : Repeat::kAfterReconnect;
    reads.push_back({key, /*markers=*/true, repeat});
    if (down && instance.inherits) reads.push_back({key, /*markers=*/false, Repeat::kNever});
  }
  if (displaced) reads.push_back({instance.keys.plain, /*markers=*/false, Repeat::kAtAudits});
  if (displaced) reads.push_back({instance.plain_status, /*markers=*/false, Repeat::kAtAudits});
  const std::string& directory = instance.keys.directory;
  if (down || (keeps && instance.inherits)) reads.push_back({directory, /*markers=*/true});
  if (facts.state == State::kDrained && facts.restarted) {
    const std::string& scope = facts.drained_domain.empty() ? directory : facts.drained_domain;
    reads.push_back({scope, /*markers=*/false, Repeat::kAtAudits});
  }
  return reads;
}

std::string choose_key(const LocalInstance& instance, const Facts& facts) {
  const Finding* const kept = kept_rival(instance, facts);
  if (instance.key == instance.keys.plain) {
    if (facts.rival) return key_beside(instance, *facts.rival);
    return kept != nullptr && !facts.claimed ? key_beside(instance, {kept->record}) : instance.key;
  }
  const bool free = facts.surveyed && kept == nullptr && !has_listed_rival(instance, facts);
  return free && wants_plain_key(instance, facts) ? instance.keys.plain : instance.key;
}

std::vector<Step> steps_for(const LocalInstance& instance, const Facts& facts) {
  CHECK(!instance.host.empty());
  CHECK(instance.used_keys.contains(instance.key) &&
        instance.used_keys.contains(instance.keys.plain));
  const std::string value = record_value(instance.service, instance.host);
  const bool registered = facts.state == State::kHealthy && facts.acknowledged == value;
  const bool down = is_down(facts.state);
  std::vector<Step> steps;
  for (const std::string& key : instance.used_keys) {
    if (key == instance.key) continue;
    // A former name serves until the new one does, unless it is another host's now.
    if (down || registered || key == instance.keys.plain)
      steps.push_back({Kind::kDeleteRecord, key});
    steps.push_back({Kind::kDeleteStatus, key});
  }
  if (facts.state == State::kHealthy) add_registration(instance, facts, value, steps);
  if (down) {
    steps.push_back({Kind::kDeleteRecord, instance.key});
    const bool listed = facts.state != State::kRemoved;
    steps.push_back({listed ? Kind::kPutStatus : Kind::kDeleteStatus, instance.key});
  }
  for (const Finding& found : facts.findings) {
    if (!found.marker) {
      if (down) add_leftover_record(instance, facts, found, value, steps);
    } else if (found.ours) {
      steps.push_back({Kind::kForgetMarker, found.key});
    } else if (is_stale_marker(instance, facts, found, registered)) {
      steps.push_back({Kind::kDeleteLeftoverMarker, found.key, found.value, found.record.keep_s});
    }
  }
  return steps;
}

std::vector<Step> steps_for_former(const std::set<std::string>& addresses,
                                   const std::vector<Finding>& markers) {
  std::vector<Step> steps;
  for (const Finding& marker : markers) {
    const auto instance = etcd::parse_live_record(marker.value);
    if (marker.ours || marker.record.keep_s == 0) continue;
    if (!instance || !addresses.contains(instance->address)) continue;
    steps.push_back({Kind::kDeleteLeftoverMarker, marker.key, marker.value, marker.record.keep_s});
  }
  return steps;
}

}  // namespace gatehouse::agent
