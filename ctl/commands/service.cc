// service add, list, drain, resume, remove, pass, fail: the services of this host, by the local API
// of its proxy (proxy/local_services/api.h), and the list of the whole cluster.
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdio>
#include <thread>

#include "common/base/duration.h"
#include "common/base/prefix.h"
#include "common/codec/json_writer.h"
#include "common/codec/proto_struct.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/http_get.h"
#include "ctl/client/methods.h"
#include "ctl/commands/families.h"
#include "etcd/services/listing.h"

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

void add_parameter(std::string& path, std::string_view name, std::string_view value) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  if (value.empty()) return;
  path.append(path.find('?') == std::string::npos ? "?" : "&").append(name).append("=");
  for (const char c : value) {
    const auto byte = static_cast<unsigned char>(c);
    path += std::isalnum(byte) != 0 ? std::string{c}
                                    : std::string{'%', kHex[byte >> 4], kHex[byte & 15]};
  }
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

  Exit send(httpio::OneRequest::Content request, Struct& answer) {
    const Result<std::unique_ptr<Client>> client = Client::connect(options_);
    if (!client.ok()) return failed(client.status(), kExitBadConnection);
    const std::string token = (*client)->token();
    if (!token.empty()) request.headers.add("authorization", token);
    return ask(std::move(request), answer);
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
      if (response->status == 404) {
        return {kExitError, proxy + " is no gatehouse-proxy of this host, or is too old: HTTP 404"};
      }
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
  codec::JsonWriter entry;
  const auto copy = [&](const std::string& prefix, std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (in.flags.given(prefix + name)) entry.field(name, in.flags.text(prefix + name));
    }
  };
  entry.begin_object().field("name", in.words.front());
  copy("", {"port", "instance", "address", "priority", "weight", "ttl", "text", "tags"});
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
    entry.field(kind, argument.empty() ? "/" : argument);
  } else if (kind == "grpc" || (kind == "ttl" && !argument.empty())) {
    entry.field(kind, argument);
  } else if (given != "tcp") {
    return bad_arguments(
        "--check is tcp, http[:PATH], https[:PATH], grpc[:SERVICE], ttl:DURATION or none");
  }
  copy("", {"interval", "timeout", "rise", "fall"});
  copy("check-", {"port", "status", "ca-file", "server-name"});
  if (in.flags.boolean("check-tls")) entry.field("tls", true);
  if (in.flags.given("check-header")) {
    entry.key("headers").begin_array();
    for (const std::string& header : in.flags.texts("check-header")) entry.value(header);
    entry.end_array();
  }
  json = entry.end_object().end_object().take();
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
  add_parameter(path.append(part), "instance", instance);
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
                    std::string_view reason = "", bool waits = false) {
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  std::string path;
  CTL_RETURN_IF_FAILED(service_path(in, proxy, part, path));
  add_parameter(path, "reason", reason);
  Struct service;
  CTL_RETURN_IF_FAILED(proxy.send({.method = method, .path = path}, service));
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

Exit emit_service_rows(Invocation& in, const Struct& page, const std::vector<std::string>& headings,
                       const std::vector<std::vector<std::string>>& rows) {
  const auto simple = [&](Output& out) {
    for (const auto& row : rows) {
      for (const std::string& cell : row) out.write(cell + (&cell == &row.back() ? "\n" : ", "));
    }
  };
  const auto table = [&](Output& out) { out.write(draw_table(headings, rows)); };
  return emit_services(in, page, {.simple = simple, .table = table});
}

// Any client can write records, and their text must not control the terminal.
std::string escape_cell(const std::string& text) {
  const std::string quoted = go_quote(text);
  return quoted.substr(1, quoted.size() - 2);
}

void warn_of(const Struct& object, const std::string& field) {
  const std::string& text = json_member(object, field).string_value();
  if (!text.empty()) std::fprintf(stderr, "Warning: %s\n", escape_cell(text).c_str());
}

// By the KV API, so that the endpoints may be any etcd.
Exit read_cluster_services(Invocation& in, const etcd::ServiceFilter& filter, Struct& page) {
  CTL_RETURN_IF_FAILED(in.connect());
  etcd::ServiceListing listing(
      in.flags.given("dns-prefix") ? in.flags.text("dns-prefix") : "/skydns", filter);
  const auto read = [&](const std::string& prefix) {
    etcdserverpb::RangeRequest request;
    request.set_key(prefix);
    request.set_range_end(gatehouse::prefix_end(prefix));
    request.set_serializable(true);
    etcdserverpb::RangeResponse response;
    Status status = in.client().call(rpc::kRange, request, &response);
    for (const auto& pair : response.kvs()) listing.add(pair.key(), pair.value());
    return status;
  };
  CTL_RETURN_IF_ERROR(read(listing.record_prefix()));
  if (const Status status = read(listing.status_prefix()); !status.ok()) {
    listing.set_incomplete(status);
  }
  const auto parsed = google::protobuf::util::JsonStringToMessage(listing.json(), &page);
  return parsed.ok() ? Exit{} : Exit{kExitError, parsed.ToString()};
}

Exit list_cluster_services(Invocation& in) {
  etcd::ServiceFilter filter;
  std::string path = "/cluster/services";
  add_parameter(path, "prefix", in.flags.text("dns-prefix"));
  for (const char* name : {"service", "tag", "state"}) {
    for (const std::string& value : in.flags.texts(name)) {
      if (const Status added = filter.add(name, value); !added.ok()) {
        return bad_arguments("--" + added.message());
      }
      add_parameter(path, name, value);
    }
  }
  Struct page;
  if (!in.flags.given("proxy") &&
      (in.flags.given("endpoints") || in.flags.given("discovery-srv"))) {
    CTL_RETURN_IF_FAILED(read_cluster_services(in, filter, page));
  } else {
    LocalProxy proxy;
    CTL_RETURN_IF_FAILED(proxy.connect(in));
    CTL_RETURN_IF_FAILED(proxy.send({.path = path}, page));
  }
  warn_of(page, "warning");
  std::vector<std::vector<std::string>> rows;
  for (const auto& item : json_member(page, "instances").list_value().values()) {
    const Struct& instance = item.struct_value();
    std::vector<std::string>& row = rows.emplace_back();
    for (const char* name : {"service", "instance", "address", "state"}) {
      row.push_back(escape_cell(json_member(instance, name).string_value()));
    }
    std::string& tags = row.emplace_back();
    for (const auto& tag : json_member(instance, "tags").list_value().values()) {
      tags.append(tags.empty() ? "" : " ").append(escape_cell(tag.string_value()));
    }
    row.push_back(go_quote(json_member(instance, "reason").string_value()));
  }
  return emit_service_rows(in, page, {"service", "instance", "address", "state", "tags", "reason"},
                           rows);
}

}  // namespace

Exit run_service_add(Invocation& in) {
  std::string entry;
  CTL_RETURN_IF_FAILED(service_entry(in, entry));
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  Struct service;
  CTL_RETURN_IF_FAILED(
      proxy.send({.method = "POST", .path = "/local/services", .body = entry}, service));
  return report_change(in, service, "added");
}

Exit run_service_drain(Invocation& in) {
  return change_service(in, "PUT", "/drain", "drained", in.flags.text("reason"), /*waits=*/true);
}

Exit run_service_resume(Invocation& in) {
  return change_service(in, "DELETE", "/drain", "resumed");
}

Exit run_service_remove(Invocation& in) { return change_service(in, "DELETE", "", "removed"); }

Exit run_service_pass(Invocation& in) { return change_service(in, "PUT", "/pass", "passing"); }

Exit run_service_fail(Invocation& in) {
  return change_service(in, "PUT", "/fail", "failing", in.flags.text("reason"));
}

Exit run_service_list(Invocation& in) {
  if (in.flags.boolean("cluster")) return list_cluster_services(in);
  for (const std::string name : {"service", "tag", "state", "dns-prefix"}) {
    if (in.flags.given(name)) return bad_arguments("--" + name + " requires --cluster");
  }
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  Struct page;
  CTL_RETURN_IF_FAILED(proxy.list(page));
  std::vector<std::vector<std::string>> rows;
  for (const auto& item : json_member(page, "items").list_value().values()) {
    rows.push_back(service_row(item.struct_value()));
    warn_of(item.struct_value(), "error");
    warn_of(item.struct_value(), "status_error");
  }
  return emit_service_rows(
      in, page, {"service", "instance", "address", "cluster", "health", "for", "last check"}, rows);
}

}  // namespace gatehouse::ctl
