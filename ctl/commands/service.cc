// service add, list, drain, resume, remove: the services of this host, by the local API of its
// proxy (proxy/local_services/api.h).
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <thread>

#include "common/base/duration.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/json.h"
#include "ctl/client/http_get.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

using google::protobuf::Struct;

const google::protobuf::Value& json_member(const Struct& object, const std::string& name) {
  const auto found = object.fields().find(name);
  return found == object.fields().end() ? google::protobuf::Value::default_instance()
                                        : found->second;
}

// "web1.db"
std::string service_id(const Struct& service) {
  return json_member(service, "instance").string_value() + '.' +
         json_member(service, "service").string_value();
}

class LocalProxy {
 public:
  Exit connect(Invocation& in) {
    CTL_RETURN_IF_FAILED(in.client_options(options_));
    // Not --endpoints, which the environment of a host may point at the members.
    options_.endpoints = {in.flags.text("proxy")};
    if (in.flags.given("endpoints") && std::getenv("ETCDCTL_ENDPOINTS") == nullptr) {
      return bad_arguments("services are those of this host's proxy: name it by --proxy");
    }
    return {};
  }

  Exit list(Struct& page) { return ask({.path = "/debug/services"}, page); }

  Exit change(httpio::OneRequest::Content request, Struct& service) {
    const Result<std::unique_ptr<Client>> client = Client::connect(options_);
    if (!client.ok()) return failed(client.status(), kExitBadConnection);
    const std::string token = (*client)->token();
    if (!token.empty()) request.headers.add("authorization", token);
    return ask(std::move(request), service);
  }

  Exit wait_until_unregistered(const std::string& id) {
    const auto deadline = std::chrono::steady_clock::now() + options_.command_timeout;
    do {
      Struct page;
      CTL_RETURN_IF_FAILED(list(page));
      const auto& items = json_member(page, "items").list_value().values();
      const bool registered = std::any_of(items.begin(), items.end(), [&](const auto& item) {
        return service_id(item.struct_value()) == id &&
               json_member(item.struct_value(), "registered").bool_value();
      });
      if (!registered) return {};
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    } while (std::chrono::steady_clock::now() < deadline);
    return {kExitError, id + " is drained, but the cluster still has it: see the proxy's log"};
  }

 private:
  Exit ask(httpio::OneRequest::Content request, Struct& answer) {
    const std::string& proxy = options_.endpoints.front();
    const Result<httpio::Response> response = http_ask(proxy, options_.tls, std::move(request));
    if (!response.ok())
      return failed(response.status().with_context("--proxy"), kExitBadConnection);
    if (!google::protobuf::util::JsonStringToMessage(response->body, &answer).ok()) {
      return {kExitError, proxy + " is no gatehouse-proxy of this host: HTTP " +
                              std::to_string(response->status)};
    }
    if (response->status == 200) return {};
    return {kExitError, json_member(answer, "message").string_value()};
  }

  ClientOptions options_;
};

// Flags go as the texts that they are: the proxy has the rules and the defaults.
Exit service_entry(const Invocation& in, std::string& json) {
  const auto copy = [&](JsonObject& to, std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (in.flags.given(name)) to.text(name, in.flags.text(name));
    }
  };
  JsonObject entry;
  entry.text("name", in.words.front());
  copy(entry, {"port", "instance", "address", "priority", "weight", "ttl", "text", "tags"});
  const std::string& given = in.flags.text("check");
  const size_t colon = given.find(':');
  const std::string kind = given.substr(0, colon);
  JsonObject check;
  copy(check, {"interval", "timeout", "rise", "fall"});
  if (kind == "http" || kind == "grpc") {
    const char* const whole = kind == "http" ? "/" : "";
    check.text(kind, colon == std::string::npos ? whole : given.substr(colon + 1));
  } else if (given != "tcp" && given != "none") {
    return bad_arguments("--check is tcp, http[:PATH], grpc[:SERVICE] or none");
  }
  json = entry.raw("check", given == "none" ? "\"none\"" : check.finish()).finish();
  return {};
}

// Without --instance: the only one of that name, or else the proxy's default.
Exit service_path(const Invocation& in, LocalProxy& proxy, std::string_view part,
                  std::string& path) {
  const std::string& name = in.words.front();
  std::string instance = in.flags.text("instance");
  for (const unsigned char c : name + instance) {
    if (std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.') continue;
    return bad_arguments("names of services and instances are of letters, digits, '-', '_', '.'");
  }
  if (instance.empty()) {
    Struct page;
    CTL_RETURN_IF_FAILED(proxy.list(page));
    size_t found = 0;
    for (const auto& item : json_member(page, "items").list_value().values()) {
      if (json_member(item.struct_value(), "service").string_value() != name) continue;
      instance = ++found == 1 ? json_member(item.struct_value(), "instance").string_value() : "";
    }
  }
  path = "/local/services/" + name;
  path.append(part).append(instance.empty() ? "" : "?instance=" + instance);
  return {};
}

Exit emit_services(Invocation& in, const Struct& answer, Look look) {
  look.protobuf = false;
  look.json = [&] {
    std::string json;
    static_cast<void>(google::protobuf::util::MessageToJsonString(answer, &json).ok());
    return json;
  };
  return emit(in.out, answer, look);
}

Exit report_change(Invocation& in, const Struct& service, const char* done) {
  const auto say = [&](Output& out) { out.line("Service " + service_id(service) + ' ' + done); };
  return emit_services(in, service, {.simple = say, .table = say});
}

Exit change_service(Invocation& in, const char* method, std::string_view part, const char* done,
                    bool waits = false) {
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  std::string path;
  CTL_RETURN_IF_FAILED(service_path(in, proxy, part, path));
  Struct service;
  CTL_RETURN_IF_FAILED(proxy.change({.method = method, .path = path}, service));
  if (waits) CTL_RETURN_IF_FAILED(proxy.wait_until_unregistered(service_id(service)));
  return report_change(in, service, done);
}

std::vector<std::string> service_row(const Struct& service) {
  const auto text = [&](const char* name) { return json_member(service, name).string_value(); };
  const auto holds = [&](const char* name) { return json_member(service, name).bool_value(); };
  const std::chrono::seconds lasted(
      static_cast<int64_t>(json_member(service, "for_ms").number_value() / 1000));
  const char* const absent = holds("drained") ? "drained" : "not registered";
  return {text("service"),
          text("instance"),
          text("address"),
          holds("registered") ? "registered" : absent,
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
  Struct service;
  CTL_RETURN_IF_FAILED(
      proxy.change({.method = "POST", .path = "/local/services", .body = entry}, service));
  return report_change(in, service, "added");
}

Exit run_service_drain(Invocation& in) {
  return change_service(in, "PUT", "/drain", "drained", /*waits=*/true);
}

Exit run_service_resume(Invocation& in) {
  return change_service(in, "DELETE", "/drain", "resumed");
}

Exit run_service_remove(Invocation& in) { return change_service(in, "DELETE", "", "removed"); }

Exit run_service_list(Invocation& in) {
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  Struct page;
  CTL_RETURN_IF_FAILED(proxy.list(page));
  std::vector<std::vector<std::string>> rows;
  for (const auto& item : json_member(page, "items").list_value().values()) {
    rows.push_back(service_row(item.struct_value()));
  }
  const auto simple = [&](Output& out) {
    for (const auto& row : rows) {
      for (const std::string& cell : row) out.write(cell + (&cell == &row.back() ? "\n" : ", "));
    }
  };
  const auto table = [&](Output& out) {
    out.write(draw_table(
        {"service", "instance", "address", "cluster", "health", "for", "last check"}, rows));
  };
  return emit_services(in, page, {.simple = simple, .table = table});
}

}  // namespace gatehouse::ctl
