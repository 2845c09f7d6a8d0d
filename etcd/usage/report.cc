#include "etcd/usage/report.h"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "common/codec/base64.h"
#include "common/codec/json_writer.h"

namespace gatehouse::usage {
namespace {

using gatehousepb::HeldRow;
using gatehousepb::TopRequest;
using gatehousepb::TrafficRow;
using TrafficRows = google::protobuf::RepeatedPtrField<TrafficRow>;

constexpr uint64_t kDefaultReportRows = 10;

template <typename Request>
Status normalize_limit(Request& request) {
  if (request.limit() == 0) request.set_limit(kDefaultReportRows);
  if (request.limit() <= kMaxReportRows) return Status();
  return invalid_argument("limit must be at most " + std::to_string(kMaxReportRows));
}

void fill_row(TrafficRow& row, std::string_view name, const Counts& counts) {
  row.set_name(std::string(name));
  row.set_requests(counts.requests);
  row.set_writes(counts.writes);
  row.set_errors(counts.errors);
  row.set_received_bytes(counts.received_bytes);
  row.set_sent_bytes(counts.sent_bytes);
  row.set_watches(counts.watches);
  row.set_written_bytes(counts.written_bytes);
  row.set_leases(counts.leases);
}

void add_rows(const TrafficRows& rows, NameMap<Counts>& table) {
  for (const TrafficRow& row : rows) {
    table[row.name()].add({row.requests(), row.writes(), row.errors(), row.received_bytes(),
                           row.sent_bytes(), row.watches(), row.port_requests(), row.port(),
                           row.written_bytes(), row.leases()});
  }
}

void list_largest(const NameMap<Counts>& table, const TopRequest& request, bool with_ports,
                  TrafficRows& rows) {
  const auto weight = [order = request.order()](const Counts& counts) {
    const uint64_t first = order == TopRequest::WATCHES   ? counts.watches
                           : order == TopRequest::WRITTEN ? counts.written_bytes
                           : order == TopRequest::LEASES  ? counts.leases
                                                          : 0;
    return std::make_tuple(first, order == TopRequest::BYTES ? 0 : counts.requests, counts.bytes());
  };
  std::vector<const NameMap<Counts>::value_type*> sorted;
  sorted.reserve(table.size());
  for (const auto& entry : table) sorted.push_back(&entry);
  std::sort(sorted.begin(), sorted.end(), [&](const auto* a, const auto* b) {
    if (weight(a->second) == weight(b->second)) return a->first < b->first;
    return weight(a->second) > weight(b->second);
  });
  Counts other;
  size_t listed = 0;
  for (const auto* entry : sorted) {
    if (listed == request.limit() || entry->first == kOtherRow) {
      other.add(entry->second);
      continue;
    }
    ++listed;
    TrafficRow& row = *rows.Add();
    fill_row(row, entry->first, entry->second);
    if (!with_ports) continue;
    row.set_port(entry->second.port);
    row.set_port_requests(entry->second.port_requests);
  }
  if (listed < sorted.size()) fill_row(*rows.Add(), kOtherRow, other);
}

void add_held(HeldRow& sum, const HeldRow& row) {
  sum.set_calls(sum.calls() + row.calls());
  sum.set_longest_wait_ms(std::max(sum.longest_wait_ms(), row.longest_wait_ms()));
}

void write_row(codec::JsonWriter& json, const HeldRow& row) {
  json.begin_object().field("client", row.client()).field("kind", row.kind());
  if (!row.program().empty()) json.field("program", row.program());
  json.field("calls", row.calls()).field("longest_wait_ms", row.longest_wait_ms()).end_object();
}

void write_row(codec::JsonWriter& json, const TrafficRow& row) {
  json.begin_object().field("name", row.name()).field("requests", row.requests());
  json.field("writes", row.writes()).field("errors", row.errors());
  json.field("received_bytes", row.received_bytes()).field("sent_bytes", row.sent_bytes());
  json.field("watches", row.watches()).field("written_bytes", row.written_bytes());
  json.field("leases", row.leases());
  if (const uint32_t port = busiest_port(row)) json.field("port", port);
  json.end_object();
}

void write_row(codec::JsonWriter& json, std::string_view name,
               const gatehousepb::DiskUsageRow& row) {
  json.begin_object().field("name", name).field("prefix", codec::base64_encode(row.prefix()));
  json.field("keys", row.keys()).field("live_bytes", row.live_bytes());
  json.field("history_revisions", row.history_revisions());
  json.field("history_bytes", row.history_bytes());
  if (row.writes() != 0)
    json.field("writes", row.writes()).field("written_bytes", row.written_bytes());
  json.end_object();
}

void write_row(codec::JsonWriter& json, const gatehousepb::RefusedRow& row) {
  json.begin_object().field("directory", row.directory()).field("user", row.user());
  json.field("client", row.client()).field("offered_bytes", row.offered_bytes()).end_object();
}

void write_traffic(codec::JsonWriter& json, const gatehousepb::Traffic& traffic) {
  const auto write_table = [&](std::string_view name, const TrafficRows& rows) {
    json.key(name).begin_array();
    for (const TrafficRow& row : rows) write_row(json, row);
    json.end_array();
  };
  json.begin_object().field("window_ms", traffic.window_ms());
  write_row(json.key("total"), traffic.total());
  write_table("clients", traffic.clients());
  write_table("users", traffic.users());
  write_table("prefixes", traffic.prefixes());
  json.end_object();
}

}  // namespace

Status normalize(TopRequest& request, uint64_t max_window_seconds) {
  if (request.window_seconds() == 0) request.set_window_seconds(kMaxWindowSeconds);
  if (request.window_seconds() <= max_window_seconds) return normalize_limit(request);
  return invalid_argument("window must be at most " + std::to_string(kMaxWindowSeconds) +
                          " seconds at a member, and " + std::to_string(kMaxProxyWindowSeconds) +
                          " at a proxy");
}

Status normalize(gatehousepb::DiskUsageRequest& request) {
  if (request.depth() == 0) request.set_depth(1);
  return normalize_limit(request);
}

Status set_order(TopRequest& request, std::string_view name) {
  if (name == "requests") {
    request.set_order(TopRequest::REQUESTS);
  } else if (name == "bytes") {
    request.set_order(TopRequest::BYTES);
  } else if (name == "watches") {
    request.set_order(TopRequest::WATCHES);
  } else if (name == "written") {
    request.set_order(TopRequest::WRITTEN);
  } else if (name == "leases") {
    request.set_order(TopRequest::LEASES);
  } else {
    return invalid_argument("sort must be requests, bytes, watches, written or leases");
  }
  return Status();
}

void TrafficSum::add(const gatehousepb::Traffic& traffic) {
  window_ms = std::max(window_ms, traffic.window_ms());
  add_rows(traffic.clients(), tables[0]);
  add_rows(traffic.users(), tables[1]);
  add_rows(traffic.prefixes(), tables[2]);
}

gatehousepb::Traffic TrafficSum::top(const TopRequest& request) const {
  gatehousepb::Traffic traffic;
  traffic.set_window_ms(window_ms);
  Counts total;
  for (const auto& [name, counts] : tables[0]) total.add(counts);
  fill_row(*traffic.mutable_total(), "total", total);
  list_largest(tables[0], request, /*with_ports=*/true, *traffic.mutable_clients());
  list_largest(tables[1], request, /*with_ports=*/false, *traffic.mutable_users());
  list_largest(tables[2], request, /*with_ports=*/false, *traffic.mutable_prefixes());
  return traffic;
}

void set_held(gatehousepb::TopResponse& response, const std::vector<HeldRow>& rows,
              uint64_t limit) {
  std::map<std::pair<std::string_view, std::string_view>, HeldRow> sums;
  for (const HeldRow& row : rows) add_held(sums[{row.client(), row.kind()}], row);
  std::vector<HeldRow> sorted;
  sorted.reserve(sums.size());
  for (auto& [names, sum] : sums) {
    sum.set_client(printable(names.first.substr(0, kMaxNameBytes)));
    sum.set_kind(std::string(names.second));
    sorted.push_back(std::move(sum));
  }
  std::ranges::stable_sort(sorted, std::greater(), &HeldRow::calls);
  response.clear_held();
  HeldRow other;
  for (size_t i = 0; i < sorted.size(); ++i) {
    if (i < limit) {
      *response.add_held() = std::move(sorted[i]);
    } else {
      add_held(other, sorted[i]);
    }
  }
  if (sorted.size() <= limit) return;
  other.set_client(std::string(kOtherRow));
  *response.add_held() = std::move(other);
}

std::string describe(const gatehousepb::RefusedRow& row) {
  return "directory " + row.directory() + (row.user().empty() ? "" : ", user " + row.user()) +
         ", client " + row.client();
}

uint32_t busiest_port(const TrafficRow& row) {
  return row.port_requests() > 1 && row.port_requests() * 10 >= row.requests() ? row.port() : 0;
}

std::string to_json(const gatehousepb::TopResponse& response) {
  codec::JsonWriter json;
  json.begin_object();
  if (response.has_cluster()) write_traffic(json.key("cluster"), response.cluster());
  if (response.has_proxy()) write_traffic(json.key("proxy"), response.proxy());
  if (!response.held().empty()) {
    json.key("held").begin_array();
    for (const HeldRow& row : response.held()) write_row(json, row);
    json.end_array();
  }
  if (!response.refused().empty()) {
    json.key("refused").begin_array();
    for (const auto& row : response.refused()) write_row(json, row);
    json.end_array();
  }
  json.key("members").begin_array();
  for (const auto& member : response.members()) {
    json.begin_object().field("name", member.name()).field("error", member.error()).end_object();
  }
  return json.end_array().end_object().take();
}

std::string to_json(const gatehousepb::DiskUsageResponse& response) {
  codec::JsonWriter json;
  json.begin_object().field("revision", response.revision());
  if (response.live_only()) {
    json.field("live_only", true).field("file_bytes", response.file_bytes());
    json.field("bytes_in_use", response.bytes_in_use());
  }
  write_row(json.key("total"), "total", response.total());
  json.key("rows").begin_array();
  for (const auto& row : response.rows()) write_row(json, printable(row.prefix()), row);
  if (response.has_other()) write_row(json, kOtherRow, response.other());
  return json.end_array().end_object().take();
}

}  // namespace gatehouse::usage
