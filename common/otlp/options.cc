#include "common/otlp/options.h"

#include <cstdint>
#include <utility>

namespace gatehouse::otlp {

std::vector<config::Option> option_table(const std::string& group,
                                         const std::string& service_name) {
  using config::Type;
  return {
      {"enable-distributed-tracing", Type::kBool, "false", group,
       "send spans to an OpenTelemetry collector"},
      {"distributed-tracing-address", Type::kString, "localhost:4317", group,
       "collector address: host:port for OTLP/gRPC, http://host:port for OTLP/HTTP"},
      {"distributed-tracing-service-name", Type::kString, service_name, group,
       "service.name attribute of spans; use the same value on all instances"},
      {"distributed-tracing-instance-id", Type::kString, "", group,
       "service.instance.id attribute of spans; use a unique value on each instance"},
      {"distributed-tracing-sampling-rate", Type::kInt64, "0", group,
       "traces to start per million requests that arrive without a trace context"},
  };
}

Result<std::optional<Options>> options_from(const config::Settings& settings, std::string version) {
  if (!settings.boolean("enable-distributed-tracing")) return std::optional<Options>();
  const int64_t rate = settings.int64("distributed-tracing-sampling-rate");
  if (rate < 0 || rate > static_cast<int64_t>(trace::Tracer::kMillion)) {
    return invalid_argument(
        std::string("distributed tracing configurition is not valid: (tracing sampling rate must "
                    "be ") +
        (rate < 0 ? "positive)" : "less than 1000000)"));
  }
  Result<Collector> collector = parse_collector(settings.string("distributed-tracing-address"));
  if (!collector.ok()) {
    return invalid_argument("--distributed-tracing-address: " + collector.status().message());
  }
  Options options;
  options.collector = *std::move(collector);
  options.resource = {settings.string("distributed-tracing-service-name"),
                      settings.string("distributed-tracing-instance-id"), std::move(version)};
  options.roots_per_million = static_cast<uint64_t>(rate);
  return std::optional<Options>(std::move(options));
}

}  // namespace gatehouse::otlp
