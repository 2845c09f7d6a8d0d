// service add, list, drain, resume, remove, pass, fail: the services of this host, by the local API
// of its proxy (proxy/host/api.h).
#include <algorithm>
#include <cctype>
#include <chrono>
#include <set>
#include <thread>

#include "common/base/ascii.h"
#include "common/base/duration.h"
#include "common/codec/json_writer.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/commands/service_guard.h"
#include "ctl/commands/service_support.h"

namespace gatehouse::ctl {
namespace {

// "web1.db"
std::string service_id(const JsonValue& service) {
  return service["instance"].text() + '.' + service["service"].text();
}

// The URL or path of an HTTP check. `argument` is what follows the first colon of `check`.
std::string http_target(const std::string& check, const std::string& argument) {
  if (argument.starts_with("//")) return check;
  return argument.empty() ? "/" : argument;
}

// Refuses flags that would not affect the check as they seem to.
Exit refuse_misleading_check_flags(const FlagValues& flags) {
  const std::string& check = flags.text("check");
  const std::string_view grpc = "grpc:";
  // Many servers ignore the service's name, and so the check of another port would pass.
  if (check.starts_with(grpc) && check.find_first_of("0123456789/", grpc.size()) == grpc.size()) {
    return bad_arguments(
        "--check grpc: takes the name of a gRPC service; give an address in --check-address "
        "and --check-port");
  }
  if (check != "none") return {};
  for (const Flag* flag : flags.all()) {
    const std::string name(flag->name);
    const bool of_check = name.starts_with("check-") || name == "interval" || name == "timeout" ||
                          name == "rise" || name == "fall";
    if (of_check && flags.given(name))
      return bad_arguments("--" + name + " has no effect with --check none; omit one of them");
  }
  return {};
}

// Flags go as the texts that they are: the proxy has the rules and the defaults.
Exit service_entry(const Invocation& in, std::string& json) {
  codec::JsonWriter entry;
  const auto copy = [&](const std::string& prefix, std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (in.flags.given(prefix + name)) entry.field(name, in.flags.text(prefix + name));
    }
  };
  entry.begin_object().field("name", in.words.front());
  copy("", {"port", "instance", "address", "priority", "weight", "ttl", "text", "tags",
            "remove-after", "keep-if-lost"});
  if (in.flags.given("meta")) {
    entry.key("meta").begin_object();
    for (const std::string& pair : in.flags.texts("meta")) {
      const size_t equals = pair.find('=');
      if (equals == std::string::npos) {
        return bad_arguments("--meta: " + go_quote(pair) + " is not KEY=VALUE");
      }
      entry.field(pair.substr(0, equals), pair.substr(equals + 1));
    }
    entry.end_object();
  }
  CTL_RETURN_IF_FAILED(refuse_misleading_check_flags(in.flags));
  const std::string& given = in.flags.text("check");
  if (given == "none") {
    json = entry.field("check", given).end_object().take();
    return {};
  }
  const size_t colon = given.find(':');
  const std::string kind = given.substr(0, colon);
  const std::string argument = colon == std::string::npos ? "" : given.substr(colon + 1);
  entry.key("check").begin_object();
  if (kind == "http" || kind == "https") {
    entry.field(kind, http_target(given, argument));
  } else if (kind == "grpc" || (kind == "ttl" && !argument.empty())) {
    entry.field(kind, argument);
  } else if (given != "tcp") {
    return bad_arguments(
        "--check is tcp, http[:PATH], https[:PATH], an HTTP URL, grpc[:SERVICE], ttl:DURATION or "
        "none");
  }
  copy("", {"interval", "timeout", "rise", "fall"});
  copy("check-", {"address", "port", "status", "ca-file", "server-name"});
  if (in.flags.boolean("check-tls")) entry.field("tls", true);
  if (in.flags.given("check-header")) {
    entry.key("headers").begin_array();
    for (const std::string& header : in.flags.texts("check-header")) entry.value(header);
    entry.end_array();
  }
  json = entry.end_object().end_object().take();
  return {};
}

// The declared name of the instance that the command line means. Without --instance, that is the
// only one of the service, or else empty for the proxy's default.
std::string declared_instance(const Invocation& in, const JsonValue& page) {
  std::string instance = in.flags.text("instance");
  const std::string given = ascii::lower(instance);
  size_t found = 0;
  for (const JsonValue& item : page["items"].elements()) {
    if (item["service"].text() != ascii::lower(in.words.front())) continue;
    if (item["instance"].text() == given) return item["instance"].text();
    if (given.empty() || name_in_use(item) == given) {
      instance = ++found == 1 ? item["instance"].text() : "";
    }
  }
  return instance;
}

Exit service_path(const Invocation& in, LocalProxy& proxy, std::string_view part,
                  std::string& path) {
  const std::string& name = in.words.front();
  const std::string& instance = in.flags.text("instance");
  for (const unsigned char c : name + instance) {
    if (std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.') continue;
    return bad_arguments("names of services and instances are of letters, digits, '-', '_', '.'");
  }
  // A name that the proxy has extended contains a hyphen.
  JsonValue page;
  if (instance.empty() || instance.find('-') != std::string::npos) {
    CTL_RETURN_IF_FAILED(proxy.list(page));
  }
  path = "/local/services/" + name;
  add_parameter(path.append(part), "instance", declared_instance(in, page));
  return {};
}

Exit report_change(Invocation& in, const JsonValue& changed, const char* done) {
  const std::string what =
      in.words.empty() ? "Host " + changed["host"].text() : "Service " + service_id(changed);
  const auto say = [&](Output& out) { out.line(what + ' ' + done); };
  return emit_services(in, changed, {.simple = say, .table = say});
}

// Without a name on the command line, the change is for the whole host.
Exit send_change(Invocation& in, LocalProxy& proxy, const char* method, std::string_view part,
                 std::string_view reason, JsonValue& changed,
                 std::chrono::nanoseconds longer = {}) {
  std::string path = "/local/host" + std::string(part);
  if (!in.words.empty()) CTL_RETURN_IF_FAILED(service_path(in, proxy, part, path));
  add_parameter(path, "reason", reason);
  return proxy.send({.method = method, .path = path}, changed, longer);
}

Exit change_service(Invocation& in, const char* method, std::string_view part, const char* done,
                    std::string_view reason = "") {
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  JsonValue changed;
  CTL_RETURN_IF_FAILED(send_change(in, proxy, method, part, reason, changed));
  return report_change(in, changed, done);
}

// What keeps a drain or a resume from being complete.
struct Outstanding {
  std::string error;
  std::vector<std::string> warnings;
  bool checking = false;  // the first check since the resume is still running

  void add_unregistered(const JsonValue& service, bool must_pass) {
    const auto text = [&](const char* name) { return service[name].text(); };
    const std::string name = service_id(service);
    if (!text("drained_as").empty()) {
      error =
          "this host was drained from another machine; run: gatehousectl service resume "
          "--remote " +
          escape_cell(text("drained_as"));
    } else if (service["drained"].is_true()) {
      warnings.push_back(name + " was drained separately, and stays drained");
    } else if (text("state") == "healthy") {
      error = name + " is no longer drained, but is not registered; the proxy keeps trying: " +
              (text("error").empty() ? "see its log" : escape_cell(text("error")));
    } else if (must_pass) {
      error = name + " is no longer drained, but is not healthy; last check: " +
              (text("last_check").empty() ? "no result yet" : escape_cell(text("last_check")));
    } else {
      warnings.push_back(name + " will be registered once its checks pass");
      checking = checking || text("state") == "unknown";
    }
  }
};

// Waits until the cluster reflects a drain or a resume of the service `id`, or of all if it is
// empty.
Exit wait_for_cluster(const Invocation& in, LocalProxy& proxy, const std::string& id,
                      bool drained) {
  constexpr std::chrono::minutes kWarmUp(2);
  const bool must_pass = !drained && in.flags.boolean("wait");
  std::chrono::nanoseconds limit = proxy.options().command_timeout;
  if (must_pass && !in.flags.given("command-timeout")) limit = kWarmUp;
  const auto deadline = std::chrono::steady_clock::now() + limit;
  const Waiting waiting(must_pass ? "waiting for the checks to pass" : "waiting for the cluster");
  while (true) {
    JsonValue page;
    CTL_RETURN_IF_FAILED(proxy.list(page));
    Outstanding left;
    bool listed = id.empty();
    for (const JsonValue& service : page["items"].elements()) {
      const std::string name = service_id(service);
      if (!id.empty() && name != id) continue;
      listed = true;
      // The record of a changed declaration stays registered until its new checks have a result.
      const bool unchecked =
          must_pass && (service["state"].text() != "healthy" || service["verifying"].is_true());
      // Of a drained instance, "registered" says only that a record may be left.
      const bool registered =
          service["registered"].is_true() && (drained || !service["drained"].is_true());
      if (registered != drained && !unchecked) continue;
      if (drained) {
        left.error =
            name + " is drained, but the cluster still has it; the proxy keeps trying: see its log";
      } else {
        left.add_unregistered(service, must_pass);
      }
    }
    if (must_pass && !listed) left.error = id + " has not been checked yet: see the proxy's log";
    const bool late = std::chrono::steady_clock::now() >= deadline;
    if (left.error.empty() && (late || !left.checking)) {
      for (const std::string& warning : left.warnings) warn_escaped(warning);
      return {};
    }
    if (late) return {kExitError, left.error};
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

// Waits until the proxy has found no record from before its restart, or until none can be left.
Exit wait_for_leftovers(LocalProxy& proxy, const JsonValue& drain) {
  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::milliseconds(drain["leftovers_ms"].integer());
  const Waiting waiting("waiting for any records from before the proxy's restart to expire");
  const auto is_clear = [&](const JsonValue& service) {
    return service["leftovers"].is_false() &&
           (drain["service"].is_null() || service_id(service) == service_id(drain));
  };
  while (std::chrono::steady_clock::now() < deadline) {
    JsonValue page;
    CTL_RETURN_IF_FAILED(proxy.list(page));
    if (std::ranges::any_of(page["items"].elements(), is_clear)) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  return {};
}

// The instances of this host that the command line names.
Exit named_instances(const Invocation& in, LocalProxy& proxy, std::vector<JsonValue>& instances) {
  JsonValue page;
  CTL_RETURN_IF_FAILED(proxy.list(page));
  const std::string instance = in.words.empty() ? "" : declared_instance(in, page);
  for (const JsonValue& each : page["items"].elements()) {
    if (in.words.empty() || (each["service"].text() == ascii::lower(in.words.front()) &&
                             (instance.empty() || each["instance"].text() == instance))) {
      instances.push_back(each);
    }
  }
  return {};
}

void wait_for_caches(const std::vector<JsonValue>& instances) {
  constexpr int64_t kDefaultTtlS = 5;
  int64_t longest_s = 0;
  for (const JsonValue& each : instances) {
    longest_s = std::max(longest_s, each["ttl"].is_null() ? kDefaultTtlS : each["ttl"].integer());
  }
  wait_for_dns_caches(longest_s);
}

Exit send_drain(Invocation& in, LocalProxy& proxy, uint64_t min_healthy, JsonValue& changed) {
  std::string part = "/drain";
  if (in.flags.boolean("until-restart")) add_parameter(part, "until", "restart");
  std::chrono::nanoseconds guard_time{};
  if (min_healthy > 0) {
    // The proxy makes three calls. It gives up first, so that no drain follows a reported failure.
    guard_time = 3 * proxy.options().command_timeout;
    add_parameter(part, "min-healthy", std::to_string(min_healthy));
    add_parameter(part, "timeout", format_duration(guard_time));
  }
  return send_change(in, proxy, "PUT", part, in.flags.text("reason"), changed, guard_time);
}

Exit wait_for_drain(const Invocation& in, LocalProxy& proxy, const JsonValue& changed) {
  CTL_RETURN_IF_FAILED(
      wait_for_cluster(in, proxy, in.words.empty() ? "" : service_id(changed), true));
  return wait_for_leftovers(proxy, changed);
}

// Whether this answer comes from a proxy whose guard does not fit into a transaction.
bool cannot_guard(const JsonValue& answer) {
  return answer["code"].integer() == static_cast<int>(StatusCode::kUnimplemented);
}

// Counts before and after the drain, and undoes it if too few instances remain.
Exit drain_with_own_guard(Invocation& in, LocalProxy& proxy, uint64_t min_healthy,
                          JsonValue& changed) {
  std::vector<JsonValue> instances;
  CTL_RETURN_IF_FAILED(named_instances(in, proxy, instances));
  DrainGuard guard(proxy, min_healthy);
  CTL_RETURN_IF_FAILED(guard.start(instances));
  CTL_RETURN_IF_FAILED(send_drain(in, proxy, /*min_healthy=*/0, changed));
  Exit outcome = wait_for_drain(in, proxy, changed);
  if (!guard.active()) return outcome;
  if (outcome.ok()) {
    outcome = guard.check();
  } else {
    outcome.message =
        "not drained: the members did not confirm the drain, which --min-healthy needs";
  }
  // A pending drain would take effect later, without the guard.
  if (!outcome.ok()) CTL_RETURN_IF_FAILED(send_change(in, proxy, "DELETE", "/drain", "", changed));
  return outcome;
}

Exit drain(Invocation& in) {
  if (in.flags.boolean("until-restart") && !in.words.empty()) {
    return bad_arguments("--until-restart requires --host");
  }
  const uint64_t min_healthy = in.flags.unsigned_integer("min-healthy");
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  std::vector<JsonValue> instances;
  if (in.flags.boolean("wait")) CTL_RETURN_IF_FAILED(named_instances(in, proxy, instances));
  JsonValue changed;
  Exit outcome = send_drain(in, proxy, min_healthy, changed);
  if (outcome.ok()) {
    outcome = wait_for_drain(in, proxy, changed);
  } else if (min_healthy > 0 && cannot_guard(changed)) {
    outcome = drain_with_own_guard(in, proxy, min_healthy, changed);
  }
  CTL_RETURN_IF_FAILED(outcome);
  if (in.flags.boolean("wait")) wait_for_caches(instances);
  return report_change(in, changed, "drained");
}

Exit resume(Invocation& in) {
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  JsonValue changed;
  CTL_RETURN_IF_FAILED(send_change(in, proxy, "DELETE", "/drain", "", changed));
  CTL_RETURN_IF_FAILED(
      wait_for_cluster(in, proxy, in.words.empty() ? "" : service_id(changed), false));
  return report_change(in, changed, "resumed");
}

Exit set_drained(Invocation& in, bool drained) {
  if (in.flags.given("remote")) return set_remote_drain(in, drained);
  if (in.flags.given("dns-prefix")) return bad_arguments("--dns-prefix requires --remote");
  const bool whole_host = in.flags.boolean("host");
  if (in.words.size() != (whole_host ? 0U : 1U) || (whole_host && in.flags.given("instance"))) {
    return {kExitError, "name one service, or pass only --host for all services of this host",
            true};
  }
  return drained ? drain(in) : resume(in);
}

std::vector<std::string> service_row(const JsonValue& service) {
  const auto text = [&](const char* name) { return service[name].text(); };
  const auto holds = [&](const char* name) { return service[name].is_true(); };
  const std::chrono::seconds lasted(service["for_ms"].integer() / 1000);
  const char* const absent = holds("drained") ? "drained" : "not registered";
  return {text("service"),
          name_in_use(service),
          text("address"),
          holds("registered") && !text("address").empty() ? "registered" : absent,
          text("state"),
          format_duration(lasted),
          go_quote(text("last_check"))};
}

}  // namespace

Exit run_service_add(Invocation& in) {
  std::string entry;
  CTL_RETURN_IF_FAILED(service_entry(in, entry));
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  JsonValue service;
  CTL_RETURN_IF_FAILED(
      proxy.send({.method = "POST", .path = "/local/services", .body = entry}, service));
  return report_change(in, service, "added");
}

Exit run_service_drain(Invocation& in) { return set_drained(in, true); }

Exit run_service_resume(Invocation& in) { return set_drained(in, false); }

Exit run_service_remove(Invocation& in) { return change_service(in, "DELETE", "", "removed"); }

Exit run_service_pass(Invocation& in) { return change_service(in, "PUT", "/pass", "passing"); }

Exit run_service_fail(Invocation& in) {
  return change_service(in, "PUT", "/fail", "failing", in.flags.text("reason"));
}

Exit run_service_list(Invocation& in) {
  if (in.flags.boolean("cluster")) return run_service_list_cluster(in);
  for (const std::string name : {"service", "tag", "state", "dns-prefix"}) {
    if (in.flags.given(name)) return bad_arguments("--" + name + " requires --cluster");
  }
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  JsonValue page;
  CTL_RETURN_IF_FAILED(proxy.list(page));
  std::vector<std::vector<std::string>> rows;
  std::set<std::string> warned;
  for (const auto& item : page["items"].elements()) {
    rows.push_back(service_row(item));
    for (const char* field : {"error", "status_error", "host_error"}) {
      const std::string text = item[field].text();
      if (warned.insert(text).second) warn_escaped(text);
    }
  }
  for (const std::string& error : proxy.rejected_declarations()) warn_escaped(error);
  return emit_service_rows(
      in, page, {"service", "instance", "address", "cluster", "health", "for", "last check"}, rows);
}

}  // namespace gatehouse::ctl
