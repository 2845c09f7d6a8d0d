#include "ctl/commands/service_support.h"

#include <unistd.h>

#include <chrono>
#include <thread>

#include "common/base/ascii.h"
#include "common/codec/base64.h"
#include "common/codec/percent.h"
#include "ctl/cli/progress.h"
#include "ctl/client/rpc.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {

Exit LocalProxy::connect(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.client_options(options_));
  // Not --endpoints, which the environment of a host may point at the members.
  options_.endpoints = {in.flags.text("proxy")};
  const std::string socket = "/run/gatehouse-proxy/services.sock";
  const bool has_credentials =
      !options_.user.empty() || !options_.token.empty() || options_.tls.use;
  // A downgraded or crashed proxy leaves the file behind.
  if (!in.flags.given("proxy") && !has_credentials && ::access(socket.c_str(), W_OK) == 0 &&
      http_get("unix://" + socket, {}, "/livez").ok()) {
    options_.endpoints = {"unix://" + socket};
  }
  if (in.flags.given("endpoints") && std::getenv("ETCDCTL_ENDPOINTS") == nullptr) {
    return bad_arguments("services are those of this host's proxy: name it by --proxy");
  }
  return {};
}

Exit LocalProxy::list(JsonValue& page) {
  // The proxy waits only a second for the thread that has the services.
  const auto deadline = std::chrono::steady_clock::now() + options_.command_timeout;
  // Credentials only add the output of checks. The proxy logs in, so that the list is also served
  // in an outage.
  httpio::OneRequest::Content request{.path = "/debug/services"};
  if (!options_.token.empty()) {
    request.headers.add("authorization", options_.token);
  } else if (!options_.user.empty()) {
    request.headers.add("authorization",
                        "Basic " + codec::base64_encode(options_.user + ':' + options_.password));
  }
  do {
    CTL_RETURN_IF_FAILED(ask(request, page));
    if (page["silent"].elements().empty()) return {};
  } while (std::chrono::steady_clock::now() < deadline);
  return {kExitError,
          "the proxy is too busy to list its services; try again, or raise --command-timeout"};
}

std::vector<std::string> LocalProxy::rejected_declarations() {
  std::vector<std::string> errors;
  JsonValue page;
  static_cast<void>(ask({.path = "/debug/declarations"}, page));  // an error has no items
  for (const JsonValue& item : page["items"].elements()) errors.push_back(item["error"].text());
  return errors;
}

Exit LocalProxy::send(httpio::OneRequest::Content request, JsonValue& answer,
                      std::chrono::nanoseconds longer) {
  const Result<std::unique_ptr<Client>> client = Client::connect(options_);
  if (!client.ok()) return failed(client.status(), kExitBadConnection);
  const std::string token = (*client)->token();
  if (!token.empty()) request.headers.add("authorization", token);
  return ask(request, answer, longer);
}

Exit LocalProxy::ask(const httpio::OneRequest::Content& request, JsonValue& answer,
                     std::chrono::nanoseconds longer) {
  const std::string& proxy = options_.endpoints.front();
  const auto deadline = std::chrono::steady_clock::now() + options_.command_timeout;
  Result<httpio::Response> response =
      http_ask(proxy, options_.tls, request, options_.command_timeout + longer);
  // A proxy that signs tokens for certificates needs a moment to learn of a change to the users.
  while (response.ok() && response->status != 200 && std::chrono::steady_clock::now() < deadline &&
         response->body.find(etcd::errors::kOldAuthRevision.text) != std::string::npos) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    response = http_ask(proxy, options_.tls, request, options_.command_timeout + longer);
  }
  if (!response.ok()) return failed(response.status().with_context("--proxy"), kExitBadConnection);
  const Result<JsonValue> parsed = JsonValue::parse_object(response->body);
  if (!parsed.ok()) {
    if (response->status == 400 && response->body.find("HTTPS server") != std::string::npos) {
      return {kExitError, proxy +
                              " requires TLS: pass --cacert, --cert and --key, or set "
                              "ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY"};
    }
    return {kExitError, proxy + " is not a gatehouse-proxy of this host: HTTP " +
                            std::to_string(response->status)};
  }
  answer = *parsed;
  if (const auto age = response->headers.get("x-gatehouse-age");
      age && !std::exchange(warned_of_age_, true)) {
    warn_escaped("the proxy has lost contact with the members; this list is " + std::string(*age) +
                 " old");
  }
  if (response->status == 200) return {};
  std::string message = answer["message"].text();
  if (message.ends_with(etcd::errors::kUserEmpty.text)) {
    message += "; pass --user or, with the packaged proxy, run this as root";
  }
  return {kExitError, message};
}

bool uses_endpoints(const Invocation& in) {
  return !in.flags.given("proxy") &&
         (in.flags.given("endpoints") || in.flags.given("discovery-srv"));
}

Exit with_cluster(Invocation& in, const std::function<Exit(Invocation&, Client&)>& command) {
  if (uses_endpoints(in)) {
    CTL_RETURN_IF_FAILED(in.connect());
    return command(in, in.client());
  }
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(proxy.connect(in));
  const Result<std::unique_ptr<Client>> client = Client::connect(proxy.options());
  if (!client.ok()) return failed(client.status(), kExitBadConnection);
  return command(in, **client);
}

std::string dns_prefix_of(const Invocation& in) {
  return in.flags.given("dns-prefix") ? in.flags.text("dns-prefix") : "/skydns";
}

Exit read_hosts(Client& client, const etcd::ServiceKeys& keys, const std::string& command,
                etcdserverpb::RangeResponse& hosts) {
  const Status read =
      client.call(rpc::kRange, rpc::prefix_request(keys.hosts()), &hosts, Wait::kUntilSilent);
  if (etcd::errors::kUserEmpty.matches(read)) {
    return {kExitError,
            read.message() +
                "; run this as an administrator of the cluster, as in: cluster/ctl service " +
                command};
  }
  CTL_RETURN_IF_ERROR(read.with_context("cannot read " + keys.hosts()));
  return {};
}

bool is_named(const etcd::HostRecord& host, const std::string& name) {
  return !name.empty() &&
         (ascii::lower(host.host_name) == ascii::lower(name) || host.address == name);
}

void wait_for_dns_caches(int64_t ttl_s) {
  const Waiting waiting("waiting for DNS caches to expire");
  // One more second is for the deletion to reach the other hosts.
  if (ttl_s > 0) std::this_thread::sleep_for(std::chrono::seconds(ttl_s + 1));
}

Status read_listing(Client& client, etcd::ServiceListing& listing) {
  for (etcd::Reads reads; !(reads = listing.next_reads()).empty();) {
    etcd::Ranges responses(reads.size());
    Status status;
    for (size_t i = 0; i < reads.size() && status.ok(); ++i) {
      status = client.call(rpc::kRange, reads[i], &responses[i], Wait::kUntilSilent);
    }
    GATEHOUSE_RETURN_IF_ERROR(listing.take(status, responses));
  }
  return Status();
}

std::string name_in_use(const JsonValue& service) {
  const std::string key = service["key"].text();
  return key.empty() ? service["instance"].text() : key.substr(key.rfind('/') + 1);
}

void add_parameter(std::string& path, std::string_view name, std::string_view value) {
  if (value.empty()) return;
  path.append(path.find('?') == std::string::npos ? "?" : "&").append(name).append("=");
  path += codec::percent_encode(value);
}

Exit emit_services(Invocation& in, const JsonValue& answer, Look look) {
  look.protobuf = false;
  look.json = [&] {
    std::string json(answer.raw());
    std::erase(json, '\n');
    return json;
  };
  return emit(in.out, etcdserverpb::ResponseHeader(), look);
}

Exit emit_service_rows(Invocation& in, const JsonValue& page,
                       const std::vector<std::string>& headings,
                       const std::vector<std::vector<std::string>>& rows) {
  const auto simple = [&](Output& out) {
    for (const auto& row : rows) {
      for (const std::string& cell : row) out.write(cell + (&cell == &row.back() ? "\n" : ", "));
    }
  };
  const auto table = [&](Output& out) { out.write(draw_table(headings, rows)); };
  return emit_services(in, page, {.simple = simple, .table = table});
}

std::string escape_cell(const std::string& text) {
  const std::string quoted = go_quote(text);
  return quoted.substr(1, quoted.size() - 2);
}

void warn_escaped(const std::string& text) {
  if (!text.empty()) warn_user(escape_cell(text));
}

}  // namespace gatehouse::ctl
