#include "member/admin/paths.h"

#include <malloc.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "common/base/text_list.h"
#include "common/codec/json_writer.h"

namespace gatehouse::admin {

namespace {

// The arguments of this process, as the kernel has them.
std::string command_line() {
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  const std::string all((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_array();
  std::vector<std::string_view> words = split_at(all, '\0');
  if (words.back().empty()) words.pop_back();
  for (const std::string_view word : words) json.value(word);
  return json.end_array().take();
}

// Those of Go's names that malloc has a number for.
std::string memory_statistics() {
  const struct mallinfo2 info = mallinfo2();
  codec::JsonWriter json;
  json.begin_object();
  json.field("Alloc", info.uordblks + info.hblkhd);
  json.field("Sys", info.arena + info.hblkhd);
  json.field("HeapAlloc", info.uordblks + info.hblkhd);
  json.field("HeapSys", info.arena + info.hblkhd);
  json.field("HeapIdle", info.fordblks);
  json.field("HeapInuse", info.uordblks + info.hblkhd);
  return json.end_object().take();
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
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("etcdserver", versions.server);
  json.field("etcdcluster", versions.cluster.empty() ? "not_decided" : versions.cluster);
  json.field("storage", versions.storage.empty() ? "unknown" : versions.storage);
  answer.body = json.end_object().take();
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
    codec::append_json_string(answer.body, name, codec::JsonEscaping::kMinimal);
    answer.body += ": " + value;
  }
  answer.body += "\n}\n";
  return answer;
}

}  // namespace gatehouse::admin
