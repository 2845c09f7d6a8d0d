#include "member/admin/paths.h"

#include <malloc.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "etcd/transcode/envelope.h"

namespace gatehouse::admin {

namespace {

std::string json_string(std::string_view text) {
  std::string out;
  transcode::append_json_string(text, out);
  return out;
}

// The arguments of this process, as the kernel has them.
std::string command_line() {
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  const std::string all((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  std::string json = "[";
  for (size_t at = 0; at < all.size();) {
    const size_t end = std::min(all.find('\0', at), all.size());
    if (at > 0) json += ',';
    json += json_string(std::string_view(all).substr(at, end - at));
    at = end + 1;
  }
  return json + "]";
}

// Those of Go's names that malloc has a number for.
std::string memory_statistics() {
  const struct mallinfo2 info = mallinfo2();
  std::string json = "{";
  const auto add = [&](const char* name, size_t value) {
    if (json.size() > 1) json += ',';
    json += json_string(name) + ":" + std::to_string(value);
  };
  add("Alloc", info.uordblks + info.hblkhd);
  add("Sys", info.arena + info.hblkhd);
  add("HeapAlloc", info.uordblks + info.hblkhd);
  add("HeapSys", info.arena + info.hblkhd);
  add("HeapIdle", info.fordblks);
  add("HeapInuse", info.uordblks + info.hblkhd);
  return json + "}";
}

}  // namespace

web::Answer metrics_answer(const metrics::Registry& registry, const Metrics& own) {
  web::Answer answer;
  answer.content_type = metrics::kTextContentType;
  own.scrapes_in_flight.add();
  answer.body = registry.serialize();
  own.scrapes_in_flight.sub();
  own.scrapes.add();
  return answer;
}

web::Answer version_answer(const State& state) {
  const Versions versions = state.versions();
  web::Answer answer;
  const std::string cluster = versions.cluster.empty() ? "not_decided" : versions.cluster;
  const std::string storage = versions.storage.empty() ? "unknown" : versions.storage;
  answer.body = "{\"etcdserver\":" + json_string(versions.server) + ",\"etcdcluster\":" +
                json_string(cluster) + ",\"storage\":" + json_string(storage) + "}";
  return answer;
}

web::Answer debug_variables_answer(const State& state) {
  std::map<std::string, std::string> variables{{"cmdline", command_line()},
                                               {"memstats", memory_statistics()}};
  for (auto& [name, value] : state.debug_variables()) {
    variables.insert_or_assign(std::move(name), std::move(value));
  }
  web::Answer answer;
  answer.content_type = "application/json; charset=utf-8";
  answer.body = "{\n";
  for (const auto& [name, value] : variables) {
    if (answer.body.size() > 2) answer.body += ",\n";
    answer.body += json_string(name) + ": " + value;
  }
  answer.body += "\n}\n";
  return answer;
}

}  // namespace gatehouse::admin
