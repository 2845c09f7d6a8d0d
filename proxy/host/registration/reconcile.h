// What the cluster must hold for one instance of this host. Pure, and without memory: a decision
// can be made at any time, and its writes can be repeated.
//
//   state       its record   its marker                  its status   what an earlier process left
//   unchecked   as it is     as it is                    as it is     stays
//   healthy     put          put once the record is in   deleted      is replaced
//   failing     deleted      deleted                     put          is deleted
//   drained     deleted      deleted                     put          is deleted or awaited
//   removed     deleted      deleted                     deleted      markers are deleted
//   stopping    as it is     as it is                    as it is     markers are deleted
//
// An instance has its *plain* name unless another host or proxy holds that. It then adds its address to the
// name, until it is healthy and the holder is neither listed nor kept. If only the hosts' short
// names are the same, it uses its full name, and keeps it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "etcd/services/live_record.h"
#include "proxy/host/checks/instance.h"
#include "proxy/host/declarations/record.h"

namespace gatehouse::agent {

// All keys here are those of live records, and also stand for the marker and status beside them.
struct LocalInstance {
  Declaration service;
  std::string host;  // its address; empty until this host's is known
  InstanceKeys keys;
  std::string plain_status;         // the key of the status record for the plain name
  std::string key;                  // in use
  std::set<std::string> used_keys;  // by this process; always includes `key` and the plain one
  bool inherits = true;  // this process has not registered it, so an earlier one's record may serve
  bool refused = false;  // the members have denied the last write of its record
  bool leaving = false;  // a guarded drain has deleted its record, and is being stored
  std::unique_ptr<Instance> checks;
  // Of the latest decision, for a drain that waits.
  bool surveyed = false;
  bool awaits_leftover = false;
};

// A read of the cluster that a decision depends on.
struct Read {
  enum class Repeat : uint8_t { kNever, kAfterReconnect, kAtAudits };

  std::string key;                 // or a directory, with a trailing slash
  bool markers;                    // otherwise the keys themselves
  Repeat repeat = Repeat::kNever;  // when its result is no longer trusted
};

// A record or marker that a read has found.
struct Finding {
  enum class Process : uint8_t { kUnprobed, kResponds, kSilent };

  std::string key;
  bool marker = false;
  std::string value;
  etcd::LiveRecord record;  // the value; without a host if that is invalid
  int64_t lease = 0;
  bool ours = false;  // a marker of this process, or a record on its or its predecessor's lease
  Process process = Process::kUnprobed;  // at the record's address
};

struct Facts {
  enum class State : uint8_t { kUnchecked, kHealthy, kFailing, kDrained, kRemoved, kStopping };
  // The record that a claim of the plain key has just met.
  struct Rival {
    etcd::LiveRecord record;
    bool lingering = false;  // its process has stopped
  };

  State state = State::kUnchecked;
  bool restarted = false;         // so recently that the previous process's lease may still exist
  std::string drained_domain;     // the directory of all services, if the whole host is drained
  bool claimed = false;           // this process has the record at the key in use, or is writing it
  std::string acknowledged;       // the value that the members have confirmed there
  bool surveyed = true;           // each of reads_for() has been answered
  std::vector<Finding> findings;  // except those of this host's other instances
  std::optional<Rival> rival;
};

struct Step {
  enum class Kind : uint8_t {
    kPutRecord,
    kSetMarker,  // without `keep_s`: delete it
    kPutStatus,
    kDeleteRecord,  // and its marker
    kDeleteStatus,
    kDeleteLeftoverRecord,  // if it still has the value, whatever its lease
    kDeleteLeftoverMarker,
    kForgetMarker,   // this process has replaced it, or will delete it
    kAwaitLeftover,  // it leads to a drained address, but is not provably ours
    kProbe,          // the process of another host's marker
  };

  Kind kind;
  std::string key;
  std::string value;
  uint32_t keep_s = 0;  // of a marker
};

// Every key that the instance may have had at this address, in any process.
std::set<std::string> possible_keys(const LocalInstance& instance);
// Uses neither `facts.surveyed` nor `facts.findings`.
std::vector<Read> reads_for(const LocalInstance& instance, const Facts& facts);
// The key to use. If it is another one, the facts must be gathered again before steps_for().
std::string choose_key(const LocalInstance& instance, const Facts& facts);
std::vector<Step> steps_for(const LocalInstance& instance, const Facts& facts);
// For a service that was removed while no process was running, and had one of these addresses. Other
// hosts would keep its instance. `markers` are those that belong to no declared instance.
std::vector<Step> steps_for_former(const std::set<std::string>& addresses,
                                   const std::vector<Finding>& markers);

}  // namespace gatehouse::agent
