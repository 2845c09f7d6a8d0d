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

void print_traffic(Output& out, const std::string& title, const gatehousepb::Traffic& traffic,
                   gatehousepb::TopRequest::Order order) {
  const uint64_t window_ms = std::max<uint64_t>(traffic.window_ms(), 1000);
  const gatehousepb::TrafficRow& total = traffic.total();
  out.line(title + ", last " + std::to_string(window_ms / 1000) +
           " s: " + std::to_string(total.requests()) + " requests, " +
           humanize_bytes(total.received_bytes()) + " received, " +
           humanize_bytes(total.sent_bytes()) + " sent, " + std::to_string(total.watches()) +
           " open watches");
  // These two have a column only if they decide the order.
  const bool by_written = order == gatehousepb::TopRequest::WRITTEN;
  const bool by_leases = order == gatehousepb::TopRequest::LEASES;
  const auto add_column = [](UsageCells& cells, std::string cell) {
    cells.insert(cells.end() - 1, std::move(cell));
  };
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
      if (by_written) add_column(cells.back(), humanize_bytes(row.written_bytes()));
      if (by_leases) add_column(cells.back(), std::to_string(row.leases()));
    }
    UsageCells header = {"REQ/S",    "REQUESTS", "WRITES",  "ERRORS",
                         "RECEIVED", "SENT",     "WATCHES", heading};
    if (by_written || by_leases) add_column(header, by_written ? "WRITTEN" : "LEASES");
    out.line();
    print_usage_table(out, header, cells);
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

void print_refused(Output& out, const gatehousepb::TopResponse& response) {
  std::vector<UsageCells> cells;
  for (const gatehousepb::RefusedRow& row : response.refused()) {
    cells.push_back({humanize_bytes(row.offered_bytes()), usage::describe(row)});
  }
  out.line();
  out.line("Refused by this proxy near the quota, last 60 s:");
  out.line();
  print_usage_table(out, {"OFFERED", "WRITER"}, cells);
}

void print_usage(Output& out, const gatehousepb::TopRequest& request,
                 const gatehousepb::TopResponse& response) {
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
                  response.cluster(), request.order());
    if (response.has_proxy()) out.line();
  }
  if (response.has_proxy()) print_traffic(out, "This proxy", response.proxy(), request.order());
  if (!response.held().empty()) print_held(out, response);
  if (!response.refused().empty()) print_refused(out, response);
}

// etcd's history cannot be measured, but it is most of what the current keys do not explain.
void explain_file_size(const gatehousepb::DiskUsageResponse& response, bool all_keys) {
  const uint64_t file = response.file_bytes();
  const uint64_t in_use = std::min(response.bytes_in_use(), file);
  const uint64_t live = std::min(response.total().live_bytes(), in_use);
  if (file == 0) return;
  std::fprintf(stderr,
               "The database file has %s: %s in these keys, %s (%.0f%%) in %s, and %s free.\n",
               humanize_bytes(file).c_str(), humanize_bytes(live).c_str(),
               humanize_bytes(in_use - live).c_str(),
               100 * static_cast<double>(in_use - live) / static_cast<double>(file),
               all_keys ? "history and overhead" : "other keys, history and overhead",
               humanize_bytes(file - in_use).c_str());
}

void print_usage(Output& out, const gatehousepb::DiskUsageRequest& request,
                 const gatehousepb::DiskUsageResponse& response) {
  const bool live_only = response.live_only();
  explain_file_size(response, request.prefix().empty());
  std::vector<UsageCells> cells;
  const auto add = [&](const gatehousepb::DiskUsageRow& row, const std::string& name) {
    UsageCells& line =
        cells.emplace_back(UsageCells{std::to_string(row.keys()), humanize_bytes(row.live_bytes()),
                                      live_only ? "-" : humanize_bytes(row.history_bytes())});
    if (live_only)
      line.append_range(
          UsageCells{std::to_string(row.writes()), humanize_bytes(row.written_bytes())});
    line.push_back(name);
  };
  for (const gatehousepb::DiskUsageRow& row : response.rows()) {
    add(row, out.hex ? hex_escapes(row.prefix()) : usage::printable(row.prefix()));
  }
  if (response.has_other()) add(response.other(), std::string(usage::kOtherRow));
  add(response.total(), "total at revision " + std::to_string(response.revision()));
  UsageCells header = {"KEYS", "LIVE", "HISTORY", "PREFIX"};
  if (live_only) header.insert(header.end() - 1, {"WRITES", "WRITTEN"});
  print_usage_table(out, header, cells);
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
  etcdserverpb::StatusResponse member;
  // Some releases give their status only to root. The keys are still worth showing.
  if (!client.call(rpc::kStatus, {}, &member).ok()) member.Clear();
  response = scan.response(member);
  return {};
}

// A member refuses a long window by itself.
Status normalize_for_any_server(gatehousepb::TopRequest& request) {
  return usage::normalize(request, usage::kMaxProxyWindowSeconds);
}
Status normalize_for_any_server(gatehousepb::DiskUsageRequest& request) {
  return usage::normalize(request);
}

template <typename Request, typename Response>
Exit report_usage(Invocation& in, const Method<Request, Response>& method, Request request,
                  Wait wait) {
  request.set_limit(in.flags.unsigned_integer("limit"));
  if (request.limit() == 0) return bad_arguments("--limit must be at least 1");
  if (const Status valid = normalize_for_any_server(request); !valid.ok()) {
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
  const auto print = [&](Output& out) { print_usage(out, request, response); };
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
