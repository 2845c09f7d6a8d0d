#include "proxy/local_services/api.h"

#include <functional>
#include <utility>

#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"
#include "proxy/dns/name.h"
#include "proxy/local_services/fields.h"
#include "proxy/local_services/record.h"

namespace gatehouse::local_services {
namespace {

constexpr std::string_view kApiRoot = "/local/services";
constexpr std::string_view kDrainPart = "/drain";
constexpr uint64_t kAuthorizeTimeoutMs = 3000;

struct Change {
  Declaration service;  // its name and instance at least
  std::function<Status(Catalog& catalog, const Declaration& service)> apply;
};

Result<Declaration> service_in_path(std::string_view name, const http::RequestHead& head,
                                    const std::string& host_name) {
  Declaration service{.name = dns::fold(name), .instance = host_label(host_name)};
  for (const auto& [parameter, value] : web::query_pairs(web::query_of(head))) {
    // Passing over a misspelt one would hit another instance.
    if (parameter != "instance") {
      return invalid_argument("unknown parameter " + std::string(parameter));
    }
    service.instance = dns::fold(value);
  }
  GATEHOUSE_RETURN_IF_ERROR(check_service_name(service.name).with_context("name"));
  GATEHOUSE_RETURN_IF_ERROR(check_label(service.instance).with_context("instance"));
  return service;
}

Result<Change> change_of(const http::RequestHead& head, const std::string& body,
                         const std::string& host_name) {
  std::string_view rest = web::path_of(head).substr(kApiRoot.size());
  if (rest.starts_with('/')) rest.remove_prefix(1);
  if (rest.empty() && head.method == "POST") {
    const Result<Declaration> added = parse_declaration("service", body, host_name);
    if (!added.ok()) return added.status();
    return Change{*added, [body](Catalog& catalog, const Declaration& service) {
                    return catalog.add(service, body);
                  }};
  }
  const bool of_drain = rest.ends_with(kDrainPart);
  const bool drains = of_drain && head.method == "PUT";
  if (rest.empty() || (!drains && head.method != "DELETE")) {
    return invalid_argument(
        "expected POST /local/services, DELETE /local/services/NAME, or PUT or DELETE "
        "/local/services/NAME/drain; the list is at /debug/services");
  }
  if (of_drain) rest.remove_suffix(kDrainPart.size());
  const Result<Declaration> named = service_in_path(rest, head, host_name);
  if (!named.ok()) return named.status();
  return Change{*named, [of_drain, drains](Catalog& catalog, const Declaration& service) {
                  return of_drain ? catalog.set_drained(service.id(), drains)
                                  : catalog.remove(service.id());
                }};
}

class ApiRequest final : public http::StreamHandler {
 public:
  ApiRequest(http::ServerStream& stream, const ApiContext& context)
      : stream_(std::make_shared<http::ServerStream*>(&stream)), context_(context) {}
  ~ApiRequest() override { *stream_ = nullptr; }

  void on_body(std::string_view bytes) override {
    stream().consumed(bytes.size());
    if (body_.size() + bytes.size() > Catalog::kMaxEntryBytes) {
      return refuse(invalid_argument("a service is declared in at most " +
                                     std::to_string(Catalog::kMaxEntryBytes) + " bytes"));
    }
    body_ += bytes;
  }

  void on_end(const http::Headers&) override {
    const Result<Change> change =
        change_of(stream().request(), body_, context_.catalog.host_name());
    change.ok() ? authorize(*change) : refuse(change.status());
  }

  void on_abort(const http::Abort&) override {
    call_.reset();
    *stream_ = nullptr;
  }

 private:
  http::ServerStream& stream() { return **stream_; }
  void refuse(const Status& why) {
    web::send(stream(), gateway::error_answer(why), web::Cors::none());
  }

  // Members check both branches of a transaction, and without a comparison never take the second.
  void authorize(const Change& change) {
    etcdserverpb::TxnRequest request;
    request.add_failure()->mutable_request_delete_range()->set_key(
        record_key(context_.prefix, context_.domain, change.service));
    call_ = rpc::call_unary(
        context_.members, "/etcdserverpb.KV/Txn",
        gateway::on_behalf_of(stream(), context_.executor.now_ms() + kAuthorizeTimeoutMs),
        rpc::serialize_message(request),
        [this, change](const rpc::CallResult& result, std::string_view) {
          if (result.status.ok()) return apply(change);
          refuse(result.status.with_context("the members have not allowed the change"));
        });
  }

  void apply(const Change& change) {
    context_.catalog.executor().post([change, context = context_, waiting = stream_] {
      const Declaration& service = change.service;
      const Status status = change.apply(context.catalog, service);
      web::Answer answer;
      answer.body =
          R"({"service":")" + service.name + R"(","instance":")" + service.instance + "\"}\n";
      if (!status.ok()) answer = gateway::error_answer(status);
      context.executor.post([waiting, answer = std::move(answer)] {
        if (*waiting != nullptr) web::send(**waiting, answer, web::Cors::none());
      });
    });
  }

  const std::shared_ptr<http::ServerStream*> stream_;  // null once the client has gone
  const ApiContext context_;
  std::string body_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace

bool is_api_path(std::string_view path) {
  return path.starts_with(kApiRoot) && (path == kApiRoot || path[kApiRoot.size()] == '/');
}

std::unique_ptr<http::StreamHandler> start_api(http::ServerStream& stream,
                                               const ApiContext& context) {
  // The router has refused clients that are not on this host (etcd/access/http_routes.cc).
  return std::make_unique<ApiRequest>(stream, context);
}

}  // namespace gatehouse::local_services
