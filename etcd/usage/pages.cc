#include "etcd/usage/pages.h"

#include <string>

#include "common/base/ascii.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "etcd/transcode/envelope.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {
namespace {

constexpr uint64_t kTopPageTimeoutMs = 10'000;
constexpr uint64_t kDiskPageTimeoutMs = 300'000;

Status parse_count(std::string_view name, std::string_view text, uint64_t& count) {
  const auto number = ascii::parse_integer<uint64_t>(text);
  if (!number) return invalid_argument(std::string(name) + " must be a non-negative integer");
  count = *number;
  return {};
}

Status set_parameter(gatehousepb::TopRequest& request, std::string_view name,
                     const std::string& text) {
  if (name == "sort") return set_order(request, text);
  if (name != "limit" && name != "window") {
    return invalid_argument("unknown parameter " + printable(name) + ": use limit, sort or window");
  }
  uint64_t count = 0;
  GATEHOUSE_RETURN_IF_ERROR(parse_count(name, text, count));
  name == "limit" ? request.set_limit(count) : request.set_window_seconds(count);
  return Status();
}

Status set_parameter(gatehousepb::DiskUsageRequest& request, std::string_view name,
                     const std::string& text) {
  if (name == "prefix") {
    request.set_prefix(text);
    return Status();
  }
  if (name != "limit" && name != "depth") {
    return invalid_argument("unknown parameter " + printable(name) +
                            ": use depth, limit or prefix");
  }
  uint64_t count = 0;
  GATEHOUSE_RETURN_IF_ERROR(parse_count(name, text, count));
  name == "limit" ? request.set_limit(count) : request.set_depth(count);
  return Status();
}

class ReportPage final : public http::StreamHandler {
 public:
  ReportPage(http::ServerStream& stream, etcd::PasswordTarget& server, uint64_t timeout_ms)
      : stream_(stream), caller_(stream, server, timeout_ms) {}

  template <typename Request, typename Response>
  void call(std::string_view method) {
    Request request;
    for (const auto& [name, text] : web::query_pairs(web::query_of(stream_.request()))) {
      if (const Status set = set_parameter(request, name, text); !set.ok()) return respond(set);
    }
    caller_.call(method, rpc::serialize_message(request),
                 [this](const rpc::CallResult& result, std::string_view bytes) {
                   if (!result.status.ok()) return respond(result.status);
                   Response response;
                   const Status parsed = rpc::parse_message(bytes, response);
                   parsed.ok() ? respond(to_json(response)) : respond(parsed);
                 });
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override { caller_.cancel(); }

 private:
  void respond(const Result<std::string>& json) {
    web::Answer answer;
    answer.status = json.ok() ? 200 : transcode::http_status(json.status().code());
    answer.body = json.ok() ? *json : transcode::error_body(json.status());
    answer.headers.add("cache-control", "no-store");
    web::send(stream_, answer, web::Cors::none());
  }

  http::ServerStream& stream_;
  etcd::HttpCaller caller_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_page(http::ServerStream& stream,
                                                etcd::PasswordTarget& server) {
  const bool top = web::path_of(stream.request()) == "/usage/top";
  auto page =
      std::make_unique<ReportPage>(stream, server, top ? kTopPageTimeoutMs : kDiskPageTimeoutMs);
  if (top) {
    page->call<gatehousepb::TopRequest, gatehousepb::TopResponse>(kTopPath);
  } else {
    page->call<gatehousepb::DiskUsageRequest, gatehousepb::DiskUsageResponse>(kDiskUsagePath);
  }
  return page;
}

}  // namespace gatehouse::usage
