// top and du.
#include <algorithm>
#include <cstdio>
#include <functional>

#include "common/base/check.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/diagnostics.h"
#include "etcd/usage/live_scan.h"
#include "etcd/usage/report.h"

namespace gatehouse::ctl {
namespace {

constexpr Method<gatehousepb::TopRequest, gatehousepb::TopResponse> kTopMethod{usage::kTopPath};
constexpr Method<gatehousepb::DiskUsageRequest, gatehousepb::DiskUsageResponse> kDiskUsageMethod{
    usage::kDiskUsagePath};

using UsageCells = std::vector<std::string>;

// Numbers come first, in columns of one width, so that a long name disturbs nothing.
void print_usage_table(Output& out, const UsageCells& header, const std::vector<UsageCells>& rows) {
  constexpr size_t kNumberWidth = 9;
  if (out.format == Format::kTable) return out.write(draw_table(header, rows));
  const auto print = [&](const UsageCells& cells) {
    std::string line;
    for (size_t i = 0; i + 1 < cells.size(); ++i) {
      line.append(kNumberWidth - std::min(kNumberWidth, cells[i].size()), ' ');
      line.append(cells[i]).append(" ");
    }
    out.line(line + ' ' + cells.back());
  };
  print(header);
  std::for_each(rows.begin(), rows.end(), print);
}

void print_traffic(Output& out, const std::string& title, const gatehousepb::Traffic& traffic) {
  const uint64_t window_ms = std::max<uint64_t>(traffic.window_ms(), 1000);
  const gatehousepb::TrafficRow& total = traffic.total();
  out.line(title + ", last " + std::to_string(window_ms / 1000) +
           " s: " + std::to_string(total.requests()) + " requests, " +
           humanize_bytes(total.received_bytes()) + " received, " +
           humanize_bytes(total.sent_bytes()) + " sent, " + std::to_string(total.watches()) +
           " open watches");
  const auto print = [&](const char* heading, const auto& rows) {
    std::vector<UsageCells> cells;
    for (const gatehousepb::TrafficRow& row : rows) {
      const uint64_t tenths = row.requests() * 10'000 / window_ms;
      const uint32_t port = usage::busiest_port(row);
      cells.push_back({std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10),
                       std::to_string(row.requests()), std::to_string(row.writes()),
                       std::to_string(row.errors()), humanize_bytes(row.received_bytes()),
                       humanize_bytes(row.sent_bytes()), std::to_string(row.watches()),
                       row.name() + (port == 0 ? "" : " (port " + std::to_string(port) + ')')});
    }
    out.line();
    print_usage_table(
        out, {"REQ/S", "REQUESTS", "WRITES", "ERRORS", "RECEIVED", "SENT", "WATCHES", heading},
        cells);
  };
  print("CLIENT", traffic.clients());
  print("USER", traffic.users());
  print("PREFIX", traffic.prefixes());
}

void print_held(Output& out, const gatehousepb::TopResponse& response) {
  std::vector<UsageCells> cells;
  for (const gatehousepb::HeldRow& row : response.held()) {
    const uint64_t tenths = row.longest_wait_ms() / 100;
    cells.push_back({std::to_string(row.calls()),
                     std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10) + " s",
                     row.kind(),
                     row.client() + (row.program().empty() ? "" : "  " + row.program())});
  }
  out.line();
  out.line("Held in this proxy's queue, now:");
  out.line();
  print_usage_table(out, {"CALLS", "WAITED", "KIND", "CLIENT"}, cells);
}

void print_usage(Output& out, const gatehousepb::TopResponse& response) {
  int reported = 0;
  for (const auto& member : response.members()) {
    if (member.error().empty()) {
      ++reported;
    } else {
      std::fprintf(stderr, "Warning: the traffic of %s is missing: %s\n", member.name().c_str(),
                   member.error().c_str());
    }
  }
  if (response.has_cluster()) {
    print_traffic(out,
                  "Cluster (" + std::to_string(reported) + " of " +
                      std::to_string(response.members_size()) + " members)",
                  response.cluster());
    if (response.has_proxy()) out.line();
  }
  if (response.has_proxy()) print_traffic(out, "This proxy", response.proxy());
  if (!response.held().empty()) print_held(out, response);
}

void print_usage(Output& out, const gatehousepb::DiskUsageResponse& response) {
  std::vector<UsageCells> cells;
  const auto add = [&](const gatehousepb::DiskUsageRow& row, const std::string& name) {
    cells.push_back({std::to_string(row.keys()), humanize_bytes(row.live_bytes()),
                     response.live_only() ? "-" : humanize_bytes(row.history_bytes()), name});
  };
  for (const gatehousepb::DiskUsageRow& row : response.rows()) {
    add(row, out.hex ? hex_escapes(row.prefix()) : usage::printable(row.prefix()));
  }
  if (response.has_other()) add(response.other(), std::string(usage::kOtherRow));
  add(response.total(), "total at revision " + std::to_string(response.revision()));
  print_usage_table(out, {"KEYS", "LIVE", "HISTORY", "PREFIX"}, cells);
}

// What etcd does instead of the method.
Status ask_etcd(Client&, const gatehousepb::TopRequest&, gatehousepb::TopResponse&) {
  return invalid_argument(
      "top is not supported by etcd; set --endpoints to a Gatehouse proxy or member");
}

Status ask_etcd(Client& client, const gatehousepb::DiskUsageRequest& request,
                gatehousepb::DiskUsageResponse& response) {
  usage::LiveScan scan(request);
  while (!scan.done()) {
    etcdserverpb::RangeRequest range;
    CHECK(range.ParseFromString(scan.pager().request()));
    etcdserverpb::RangeResponse page;
    const Status outcome = client.call(rpc::kRange, range, &page);
    GATEHOUSE_RETURN_IF_ERROR(scan.take(outcome, page.SerializeAsString()));
  }
  response = scan.response();
  return {};
}

template <typename Request, typename Response>
Exit report_usage(Invocation& in, const Method<Request, Response>& method, Request request,
                  Wait wait) {
  request.set_limit(in.flags.unsigned_integer("limit"));
  if (request.limit() == 0) return bad_arguments("--limit must be at least 1");
  if (const Status valid = usage::normalize(request); !valid.ok()) {
    return bad_arguments("--" + valid.message());
  }
  CTL_RETURN_IF_FAILED(in.connect());
  Response response;
  Status status = [&] {
    const Waiting waiting("collecting");
    Status outcome = in.client().call(method, request, &response, wait);
    if (outcome.code() != StatusCode::kUnimplemented) return outcome;
    return ask_etcd(in.client(), request, response);
  }();
  const std::string command(in.path.back()->name);
  if (status.code() == StatusCode::kPermissionDenied || is_stale_token(status.message())) {
    return {kExitError, status.message() + " (" + command + " needs a --user with the root role)"};
  }
  CTL_RETURN_IF_ERROR(std::move(status));
  const auto print = [&](Output& out) { print_usage(out, response); };
  return emit(in.out, response,
              {.simple = print, .table = print, .json = [&] { return usage::to_json(response); }});
}

}  // namespace

Exit run_top(Invocation& in) {
  gatehousepb::TopRequest request;
  if (const Status order = usage::set_order(request, in.flags.text("sort")); !order.ok()) {
    return bad_arguments("--" + order.message());
  }
  const auto window = std::chrono::ceil<std::chrono::seconds>(in.flags.duration("window"));
  if (window.count() <= 0) return bad_arguments("--window must be positive");
  request.set_window_seconds(static_cast<uint64_t>(window.count()));
  return report_usage(in, kTopMethod, std::move(request), Wait::kCommandTimeout);
}

Exit run_du(Invocation& in) {
  if (in.words.size() > 1) return bad_arguments("du takes at most one prefix");
  gatehousepb::DiskUsageRequest request;
  if (!in.words.empty()) request.set_prefix(in.words[0]);
  request.set_depth(in.flags.unsigned_integer("depth"));
  if (request.depth() == 0) return bad_arguments("--depth must be at least 1");
  return report_usage(in, kDiskUsageMethod, std::move(request),
                      in.flags.given("command-timeout") ? Wait::kCommandTimeout : Wait::kForever);
}

}  // namespace gatehouse::ctl
