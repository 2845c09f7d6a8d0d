#include "member/peers/versions.h"

#include <algorithm>
#include <utility>

#include "common/codec/json_value.h"

namespace gatehouse::member {

namespace {

// The text of this name in an object; "" where it has none.
Result<std::string> text_of(std::string_view json, std::string_view name) {
  const auto object = codec::JsonValue::parse_object(std::string(json));
  if (!object.ok()) return object.status();
  return (*object)[name].text();
}

}  // namespace

Result<membership::Release> parse_server_version(std::string_view json) {
  const Result<std::string> text = text_of(json, "etcdserver");
  if (!text.ok()) return text.status();
  const std::optional<membership::Release> release = membership::parse_release(*text);
  if (!release) return invalid_argument("\"" + *text + "\" is not a valid version");
  return *release;
}

Result<std::string> parse_cluster_version(std::string_view json) {
  return text_of(json, "etcdcluster");
}

PeerVersions::PeerVersions(env::Executor& executor, transport::ConnectionPool& pool,
                           membership::Cluster& cluster, membership::Release own,
                           std::function<void()> on_known)
    : executor_(executor),
      cluster_(cluster),
      own_(own),
      on_known_(std::move(on_known)),
      fan_out_(executor, pool) {}

std::string PeerVersions::lowest() {
  if (asking_) return "";
  const uint64_t known = std::exchange(known_ms_, 0);
  if (known == 0 || executor_.now_ms() > known + kFreshMs) {
    asking_ = true;
    fan_out_.ask(transport::other_members(cluster_), {.path = "/version"}, {},
                 [this](const auto& answers) { end_round(answers); });
    return "";
  }
  if (complete_) return lowest_.without_patch().text();
  return cluster_.members()->version.empty() ? "3.0.0" : "";
}

void PeerVersions::end_round(const std::vector<transport::FanOut::Answer>& answers) {
  asking_ = false;
  complete_ = true;
  lowest_ = own_;
  for (const auto& answer : answers) {
    const Result<membership::Release> version =
        answer.fetched.ok() ? parse_server_version(answer.fetched->body) : answer.fetched.status();
    if (version.ok()) {
      lowest_ = std::min(lowest_, *version);
    } else {
      complete_ = false;
    }
  }
  known_ms_ = executor_.now_ms();
  on_known_();
}

}  // namespace gatehouse::member
