#include "proxy/dry_run.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/disk_file_system.h"
#include "common/loop/event_loop.h"
#include "proxy/agent/templates/input_feed.h"
#include "proxy/agent/templates/nested_instances.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {
namespace {

using TemplateList = std::vector<templates::TemplateDeclaration>;

constexpr uint64_t kDryRunTimeoutS = 10;

void print_diagnostic(const std::string& message) {
  std::fprintf(stderr, "gatehouse-proxy: %s\n", message.c_str());
}

Result<TemplateList> select_templates(const TemplateList& declared, const std::string& wanted) {
  std::error_code ignored;
  const std::string path = std::filesystem::absolute(wanted, ignored).lexically_normal();
  TemplateList selected;
  std::string known;
  for (const templates::TemplateDeclaration& each : declared) {
    if (wanted == "all" || each.destination == path || each.source == path)
      selected.push_back(each);
    known.append(", ").append(each.destination);
  }
  if (!selected.empty()) return selected;
  if (declared.empty()) return not_found("--config-file and --services-dir declare no template");
  return not_found("--dry-run-template: " + wanted + " is not declared; use one of: all" + known);
}

Result<templates::Inputs> read_template_inputs(Options options, const TemplateList& selected) {
  if (options.nowhere()) return invalid_argument("templates need --endpoints");
  options.routes.clear();
  options.mirror_dir.clear();
  // Warnings explain why the members cannot be reached. They must not go to the real proxy's log.
  const Result<log::Logger> logger = log::create({.level = log::Level::kWarn});
  if (!logger.ok()) return logger.status();
  loop::EventLoop loop;
  Process process(*logger, max_body_bytes(options));
  env::DiskFileSystem files;
  const Result<Routes> routes = load_routes(options, process, files);
  if (!routes.ok()) return routes.status();
  rpc::LastingCalls lasting;
  Route route(loop, *routes->front(), routes->front()->options, nullptr, lasting);

  const templates::InputFeed::Options where{
      options.key_namespace, dns_zones(options).prefix, options.services_domain,
      service_sources(options).host_name, options.services_address};
  templates::Inputs inputs;
  std::string host_address = options.services_address;
  // The address may be found after the keys, or never. Templates that do not use it need not wait.
  const auto stop_if_complete = [&] {
    if (inputs.empty()) return;
    for (auto& [destination, input] : inputs) input.host_address = host_address;
    const auto renders = [&](const templates::TemplateDeclaration& each) {
      const auto input = inputs.find(each.destination);
      return input != inputs.end() && templates::render_source(each, input->second).ok();
    };
    if (!host_address.empty() || std::ranges::all_of(selected, renders)) loop.stop();
  };
  templates::InputFeed feed(route.members(), where, selected, {}, [&](templates::Inputs all) {
    inputs.merge(all);
    stop_if_complete();
  });
  const agent::HostAddress host(
      loop, [&] { return route.members().endpoints(); },
      [&](const std::string& address) {
        if (host_address.empty()) host_address = address;
        stop_if_complete();
      });
  env::Timer deadline(loop, [&] { loop.stop(); });
  deadline.arm(kDryRunTimeoutS * 1000);
  loop.run();
  if (inputs.size() == selected.size()) return inputs;
  return unavailable("could not read the keys within " + std::to_string(kDryRunTimeoutS) +
                     " s; check --endpoints and --user");
}

Status print_template(const templates::TemplateDeclaration& declared, const templates::Input& input,
                      bool with_heading) {
  GATEHOUSE_RETURN_IF_ERROR(input.error);
  for (const auto& [prefix, warning] : input.exclusions) {
    print_diagnostic("warning: " + declared.source + ": " + warning);
  }
  std::set<std::string> missing;
  std::set<std::string> omitted;
  Result<std::string> text = templates::render_source(declared, input, &missing, &omitted);
  if (!text.ok()) return text.status();
  for (const std::string& name : missing) {
    print_diagnostic("warning: " + declared.source + ": " +
                     templates::describe_missing(declared, name));
  }
  for (const std::string& service : omitted) {
    print_diagnostic("warning: " + declared.source + ": " + templates::describe_omission(service));
  }
  if (with_heading) *text = "==> " + declared.destination + " <==\n" + *text + '\n';
  const bool written = std::fwrite(text->data(), 1, text->size(), stdout) == text->size();
  return written && std::fflush(stdout) == 0 ? Status() : internal_error("cannot write to stdout");
}

}  // namespace

int dry_run_templates(Options options) {
  agent::Sources sources = service_sources(options);
  sources.dry_run = true;
  const agent::Declared declared = agent::read_declared(sources);
  for (const std::string& error : declared.rejected) print_diagnostic(error);
  const Result<TemplateList> selected =
      select_templates(declared.templates, options.dry_run_template);
  const Result<templates::Inputs> inputs =
      selected.ok() ? read_template_inputs(std::move(options), *selected) : selected.status();
  if (!inputs.ok()) {
    print_diagnostic(inputs.status().message());
    return 1;
  }
  bool failed = !declared.rejected.empty();
  for (const templates::TemplateDeclaration& each : *selected) {
    const Status status = print_template(each, inputs->at(each.destination), selected->size() > 1);
    if (status.ok()) continue;
    print_diagnostic(status.with_context(each.destination).message());
    failed = true;
  }
  return failed ? 1 : 0;
}

}  // namespace gatehouse::proxy
