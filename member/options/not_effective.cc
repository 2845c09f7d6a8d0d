#include "member/options/not_effective.h"

#include <algorithm>
#include <map>
#include <variant>

#include "common/base/check.h"
#include "member/options/values.h"

namespace gatehouse::member {

namespace {

constexpr NotEffective kNotYetEffective[] = {
    {"enable-pprof", "use perf to profile this process"},
    {"downgrade-check-time",
     "a downgrade ends when a member of the older release leads, or when it is cancelled"},
    {"socket-reuse-port", "it applies only to client listeners", /*partly=*/true},
    {"backend-bbolt-freelist-type", "the backend is not bbolt"},
};

// A gate that changes nothing when it is set to other than its default.
struct GateNotEffective {
  bool FeatureGates::*gate;
  std::string_view because;
};

constexpr GateNotEffective kGatesNotYetEffective[] = {
    {&FeatureGates::stop_grpc_service_on_defrag, "a member serves while it is defragmented"},
    {&FeatureGates::fast_lease_keep_alive, "lease renewals do not use ReadIndex"},
    {&FeatureGates::txn_mode_write_with_shared_buffer, "transactions never copy the buffer"},
    {&FeatureGates::priority_request, "lease revocations always have priority"},
};

// Every option's default as text.
std::map<std::string, std::string> default_texts(const config::Schema& schema) {
  const config::Loaded loaded = config::load(schema, {});
  const auto* settings = std::get_if<config::Settings>(&loaded);
  CHECK_MSG(settings != nullptr, "the defaults alone do not load");
  const auto texts = settings->effective();
  return {texts.begin(), texts.end()};
}

}  // namespace

std::span<const NotEffective> not_yet_effective() { return kNotYetEffective; }

void find_not_effective(const config::Schema& schema, const OptionValues& values,
                        const FeatureGates& gates, std::vector<std::string>* lines) {
  const std::map<std::string, std::string> defaults = default_texts(schema);
  const auto effective = values.settings().effective();
  const std::map<std::string, std::string> texts(effective.begin(), effective.end());
  for (const NotEffective& entry : kNotYetEffective) {
    const std::string& text = texts.at(std::string(values.given(entry.option)));
    if (text == defaults.at(std::string(entry.option))) continue;
    const char* const support =
        entry.partly ? " is only partly supported: " : " is not supported by this release: ";
    lines->push_back("--" + std::string(entry.option) + support + std::string(entry.because));
  }
  for (const GateNotEffective& entry : kGatesNotYetEffective) {
    if (gates.*entry.gate == FeatureGates().*entry.gate) continue;
    const auto& table = feature_gate_table();
    const auto gate = std::find_if(table.begin(), table.end(), [&](const FeatureGate& candidate) {
      return candidate.field == entry.gate;
    });
    lines->push_back("feature gate " + std::string(gate->name) +
                     " is not supported by this release: " + std::string(entry.because));
  }
}

}  // namespace gatehouse::member
