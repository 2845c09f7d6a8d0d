#include "proxy/host/registration/reconcile.h"

#include <gtest/gtest.h>

#include <map>

namespace gatehouse::agent {
namespace {

using State = Facts::State;
using Process = Finding::Process;

constexpr char kHere[] = "10.0.0.1";
constexpr char kThere[] = "10.0.0.2";
constexpr char kDisplaced[] = "a-10-0-0-1";

struct Declared {
  uint32_t keep_s = 0;
  std::string name = "a";  // in use
  std::string former_name;
  bool inherits = true;
};

Declaration web(uint32_t keep_s, uint16_t port = 80) {
  return {.name = "web", .instance = "a", .port = port, .owner = "a.fra", .keep_s = keep_s};
}

std::string value_of(uint32_t keep_s) { return record_value(web(keep_s), kHere); }

LocalInstance instance_of(const Declared& declared) {
  LocalInstance instance{.service = web(declared.keep_s), .host = kHere};
  instance.keys = instance_keys("/web/a", instance.service, kHere);
  instance.plain_status = "-status/web/a";
  instance.key = "/web/" + declared.name;
  instance.used_keys = {"/web/a", instance.key};
  if (!declared.former_name.empty()) instance.used_keys.insert("/web/" + declared.former_name);
  instance.inherits = declared.inherits;
  return instance;
}

Finding record(const std::string& key, const std::string& host,
               const Declaration& service = web(0)) {
  Finding found{.key = key, .value = record_value(service, host), .lease = 5};
  EXPECT_TRUE(etcd::read_live_record(found.value, found.record).ok());
  return found;
}

Finding marker(const std::string& key, const std::string& host,
               Process process = Process::kUnprobed, uint16_t port = 80) {
  Finding found = record(key, host, web(60, port));
  found.marker = true;
  found.process = process;
  return found;
}

Finding ours(Finding found) {
  found.ours = true;
  return found;
}

Facts::Rival rival(const std::string& host, const std::string& owner, bool lingering = false,
                   uint16_t port = 80) {
  return {{.host = host, .port = port, .owner = owner}, lingering};
}

std::string text_of(const std::vector<Step>& steps) {
  using enum Step::Kind;
  const std::map<Step::Kind, std::string> verbs = {{kPutRecord, "put"},
                                                   {kSetMarker, "mark"},
                                                   {kPutStatus, "list"},
                                                   {kDeleteRecord, "delete"},
                                                   {kDeleteStatus, "unlist"},
                                                   {kDeleteLeftoverRecord, "clear"},
                                                   {kDeleteLeftoverMarker, "clear-marker"},
                                                   {kForgetMarker, "forget-marker"},
                                                   {kAwaitLeftover, "await"},
                                                   {kProbe, "probe"}};
  std::string text;
  for (const Step& step : steps) {
    const bool unmarks = step.kind == kSetMarker && step.keep_s == 0;
    text += text.empty() ? "" : ", ";
    text += unmarks ? "unmark" : verbs.at(step.kind);
    text += ' ' + step.key.substr(step.key.rfind('/') + 1);
  }
  return text;
}

TEST(Reconcile, ReturnsTheSteps) {
  const State healthy = State::kHealthy;
  const State drained = State::kDrained;
  const struct {
    const char* what;
    Declared declared;
    Facts facts;
    const char* steps;
  } rows[] = {
      {"unchecked", {}, {}, ""},
      {"healthy", {}, {.state = healthy, .surveyed = false}, "put a, unlist a, unmark a"},
      {"failing", {}, {.state = State::kFailing}, "delete a, list a"},
      {"drained", {}, {.state = drained}, "delete a, list a"},
      {"removed", {}, {.state = State::kRemoved}, "delete a, unlist a"},
      {"stopping", {}, {.state = State::kStopping}, ""},

      {"the name may be kept", {60}, {.state = healthy, .surveyed = false}, ""},
      {"the record comes first", {60}, {.state = healthy}, "put a, unlist a"},
      {"and again if it has changed",
       {60},
       {.state = healthy, .claimed = true, .acknowledged = value_of(30), .surveyed = false},
       "put a, unlist a"},
      {"the marker follows",
       {60},
       {.state = healthy, .claimed = true, .acknowledged = value_of(60)},
       "put a, unlist a, mark a"},

      {"an inherited marker awaits the verdict", {60}, {.findings = {marker("/web/a", kHere)}}, ""},
      {"it goes after a failure",
       {60},
       {.state = State::kFailing, .findings = {marker("/web/a", kHere, {}, 81)}},
       "delete a, list a, clear-marker a"},
      {"and at a stop",
       {60},
       {.state = State::kStopping, .findings = {marker("/web/a", kHere)}},
       "clear-marker a"},
      {"and if the field was removed",
       {},
       {.state = healthy, .acknowledged = value_of(0), .findings = {marker("/web/a", kHere)}},
       "put a, unlist a, unmark a, clear-marker a"},
      {"under a former name, it goes at once",
       {60},
       {.findings = {marker("/web/old", kHere), marker("/web/port", kHere, {}, 81),
                     marker("/web/host", kThere)}},
       "clear-marker old"},
      {"this process's own marker is no leftover",
       {60},
       {.state = drained, .findings = {ours(marker("/web/a", kHere))}},
       "delete a, list a, forget-marker a"},

      {"an inherited record serves until the verdict",
       {},
       {.findings = {record("/web/a", kHere)}},
       ""},
      {"it goes with its marker",
       {60},
       {.state = State::kFailing, .findings = {record("/web/a", kHere, web(60))}},
       "delete a, list a, clear a, clear-marker a"},
      {"another host's record stays",
       {},
       {.state = drained, .restarted = true, .findings = {record("/web/a", kThere)}},
       "delete a, list a"},
      {"so does an equal one that has replaced ours",
       {.inherits = false},
       {.state = State::kFailing, .findings = {record("/web/a", kHere)}},
       "delete a, list a"},
      {"a drain deletes what its lease proves, and awaits the rest",
       {},
       {.state = drained,
        .restarted = true,
        .findings = {ours(record("/web/old", kHere)), record("/web/unproven", kHere),
                     ours(record("/web/port", kHere, web(0, 81))), ours(record("/db/b", kHere))}},
       "delete a, list a, clear old, await unproven"},
      {"that of the host covers other services",
       {},
       {.state = drained,
        .restarted = true,
        .drained_domain = "/",
        .findings = {ours(record("/db/b", kThere)), record("/db/c", kHere, web(0, 81))}},
       "delete a, list a, clear b, await c"},

      {"a displaced instance leaves the plain key", {.name = kDisplaced}, {}, "delete a, unlist a"},
      {"it probes a kept holder",
       {60, kDisplaced},
       {.state = healthy, .findings = {marker("/web/a", kThere)}},
       "delete a, unlist a, put a-10-0-0-1, unlist a-10-0-0-1, probe a"},
      {"but not a registered one",
       {60, kDisplaced},
       {.state = healthy, .findings = {marker("/web/a", kThere), record("/web/a", kThere)}},
       "delete a, unlist a, put a-10-0-0-1, unlist a-10-0-0-1"},
      {"a former name serves during the claim",
       {.former_name = kDisplaced},
       {.state = healthy, .claimed = true},
       "unlist a-10-0-0-1, put a, unlist a, unmark a"},
      {"and goes after it",
       {.former_name = kDisplaced},
       {.state = healthy, .claimed = true, .acknowledged = value_of(0)},
       "delete a-10-0-0-1, unlist a-10-0-0-1, put a, unlist a, unmark a"},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(text_of(steps_for(instance_of(row.declared), row.facts)), row.steps) << row.what;
  }
}

TEST(Reconcile, ChoosesTheName) {
  const State healthy = State::kHealthy;
  const struct {
    const char* what;
    Declared declared;
    Facts facts;
    const char* name;
  } rows[] = {
      {"no rival", {}, {.state = healthy}, "a"},
      {"a clone", {}, {.rival = rival(kThere, "a.fra")}, kDisplaced},
      {"a clone that has stopped", {}, {.rival = rival(kThere, "a.fra", true)}, "a"},
      {"the previous process", {}, {.rival = rival(kHere, "a.fra")}, "a"},
      {"a second proxy of this host", {}, {.rival = rival(kHere, "a.fra", false, 81)}, kDisplaced},
      {"a process that has stopped", {}, {.rival = rival(kHere, "a.fra", true, 81)}, "a"},
      {"the same short name", {}, {.rival = rival(kThere, "a.ams", true)}, "a-fra"},
      {"a kept clone", {60}, {.findings = {marker("/web/a", kThere)}}, kDisplaced},
      {"ignored without the field", {}, {.findings = {marker("/web/a", kThere)}}, "a"},
      {"or once the key is claimed",
       {60},
       {.claimed = true, .findings = {marker("/web/a", kThere)}},
       "a"},

      {"it is free again", {.name = kDisplaced}, {.state = healthy}, "a"},
      {"it may not be", {.name = kDisplaced}, {.state = healthy, .surveyed = false}, kDisplaced},
      {"it would be of no use", {.name = kDisplaced}, {.state = State::kDrained}, kDisplaced},
      {"a full name stays", {.name = "a-fra"}, {.state = healthy}, "a-fra"},
      {"the holder is registered",
       {.name = kDisplaced},
       {.state = healthy, .findings = {record("/web/a", kThere)}},
       kDisplaced},
      {"the holder has turned out to be the previous process",
       {.name = kDisplaced},
       {.state = healthy, .findings = {ours(record("/web/a", kHere, web(0, 81)))}},
       "a"},
      {"the holder is failing or drained",
       {.name = kDisplaced},
       {.state = healthy, .findings = {{.key = "-status/web/a"}}},
       kDisplaced},
      {"the holder is kept",
       {60, kDisplaced},
       {.state = healthy, .findings = {marker("/web/a", kThere, Process::kResponds)}},
       kDisplaced},
      {"the holder is dead",
       {60, kDisplaced},
       {.state = healthy, .findings = {marker("/web/a", kThere, Process::kSilent)}},
       "a"},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(choose_key(instance_of(row.declared), row.facts), std::string("/web/") + row.name)
        << row.what;
  }
}

TEST(Reconcile, RepeatsNoReadForAnInstanceThatHasItsName) {
  const auto repeated = [](const Declared& declared) {
    std::string text;
    for (const Read& read : reads_for(instance_of(declared), {.state = State::kHealthy})) {
      if (read.repeat == Read::Repeat::kAtAudits) text += read.key + (read.markers ? "# " : " ");
    }
    return text;
  };
  EXPECT_EQ(repeated({60}), "");
  EXPECT_EQ(repeated({.name = kDisplaced}), "/web/a -status/web/a ");
  EXPECT_EQ(repeated({60, kDisplaced}), "/web/a# /web/a -status/web/a ");
}

}  // namespace
}  // namespace gatehouse::agent
