#include "proxy/templates_once.h"

#include <sysexits.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/env/disk_file_system.h"
#include "common/loop/child_processes.h"
#include "common/loop/event_loop.h"
#include "proxy/host/templates/file_group.h"
#include "proxy/host/templates/input_feed.h"
#include "proxy/host/templates/origin_file.h"
#include "proxy/host_cluster.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {
namespace {

using TemplateList = std::vector<templates::TemplateDeclaration>;

constexpr uint64_t kReadTimeoutS = 10;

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
  return not_found("the template " + wanted + " is not declared; use one of: all" + known);
}

Result<templates::Snapshots> read_template_inputs(Options options, const TemplateList& selected,
                                                  const templates::Sightings& saved = {}) {
  if (options.nowhere()) return invalid_argument("templates need --endpoints");
  options.routes.clear();
  options.mirror_dir.clear();
  // Warnings explain why the members cannot be reached. They must not go to the real proxy's log.
  const Result<log::Logger> logger = log::create({.level = log::Level::kWarn});
  if (!logger.ok()) return logger.status();
  loop::EventLoop loop;
  Process process(*logger, max_body_bytes(options));
  const loop::ListeningSockets no_sockets;
  process.local_clients = std::make_shared<usage::LocalClients>(no_sockets);
  env::DiskFileSystem files;
  const Result<Routes> routes = load_routes(options, process, files);
  if (!routes.ok()) return routes.status();
  rpc::LastingCalls lasting;
  Route route(loop, *routes->front(), routes->front()->options, nullptr, lasting);

  const templates::InputFeed::Options where{
      options.key_namespace, dns_zones(options).prefix, options.services_domain,
      service_sources(options).host_name, options.services_address};
  templates::Snapshots snapshots;
  std::string host_address = options.services_address;
  // The address may be found after the keys, or never. Templates that do not use it need not wait.
  const auto stop_if_complete = [&] {
    const auto renders = [&](const templates::TemplateDeclaration& each) {
      const templates::Snapshot& snapshot = snapshots.at(each.destination);
      return snapshot.error.ok() && templates::render_source(each, snapshot.input()).ok();
    };
    if (snapshots.empty()) return;
    if (!host_address.empty() || std::ranges::all_of(selected, renders)) loop.stop();
  };
  HostCluster cluster(route.members(), routes->front()->mirror_metrics.lost_events);
  sources::MemoryLimit limit(agent_options(options).max_input_bytes);
  const templates::InputFeed feed(cluster, limit, where, selected, saved,
                                  [&](templates::Snapshots all) {
                                    snapshots.merge(all);
                                    stop_if_complete();
                                  });
  const agent::HostAddress host(
      loop, cluster, [&] { return cluster.endpoints(); },
      [&](const std::string& address) {
        if (host_address.empty()) host_address = address;
        stop_if_complete();
      });
  env::Timer deadline(loop, [&] { loop.stop(); });
  deadline.arm(kReadTimeoutS * 1000);
  loop.run();
  for (auto& [destination, snapshot] : snapshots) {
    snapshot.input = [without_address = snapshot.input, host_address] {
      templates::Input input = without_address();
      input.host_address = host_address;
      return input;
    };
  }
  if (!snapshots.empty()) return snapshots;
  return unavailable("could not read the keys within " + std::to_string(kReadTimeoutS) +
                     " s; check --endpoints and --user");
}

Result<templates::Rendering> render_with_warnings(const templates::TemplateDeclaration& declared,
                                                  const templates::Snapshot& snapshot) {
  GATEHOUSE_RETURN_IF_ERROR(snapshot.error);
  const templates::Input input = snapshot.input();
  const auto warn = [&](const std::string& warning) {
    print_diagnostic("warning: " + declared.source + ": " + warning);
  };
  for (const auto& [prefix, warning] : input.exclusions) warn(warning);
  Result<templates::Rendering> rendering = templates::render_source(declared, input);
  if (rendering.ok()) std::ranges::for_each(rendering->warnings, warn);
  return rendering;
}

Status print_template(const templates::TemplateDeclaration& declared,
                      const templates::Snapshot& snapshot, bool with_heading) {
  Result<templates::Rendering> rendering = render_with_warnings(declared, snapshot);
  if (!rendering.ok()) return rendering.status();
  if (!rendering->shortages.empty()) return rendering->shortages.begin()->second;
  std::string& text = rendering->text;
  if (with_heading) text = "==> " + declared.destination + " <==\n" + text + '\n';
  const bool written = std::fwrite(text.data(), 1, text.size(), stdout) == text.size();
  return written && std::fflush(stdout) == 0 ? Status() : internal_error("cannot write to stdout");
}

// Runs one pass for each group of files. Returns whether all are current.
bool write_templates(const TemplateList& selected, const templates::Snapshots& inputs) {
  loop::EventLoop loop;
  loop::ChildProcesses commands(loop);
  metrics::Registry registry;
  const templates::Metrics metrics(registry);
  std::map<std::string, Status> results;
  const auto on_pass = [&](const std::string& destination, const Status& status) {
    results[destination] = status;
    if (results.size() == selected.size()) loop.stop();
  };
  const templates::RenderedFile::Context context{loop,          commands, metrics,
                                                 log::Logger(), on_pass,  /*reloads=*/false};
  std::list<templates::FileGroup> groups;
  for (TemplateList& group : templates::group_by_reload(selected)) {
    for (templates::TemplateDeclaration& each : group) {
      each.wait_ms = each.max_wait_ms = 0;
      // For the warnings. The pass reports an error.
      static_cast<void>(render_with_warnings(each, inputs.at(each.destination)));
    }
    groups.emplace_back(context, group).set_snapshots(inputs);
  }
  loop.run();
  std::erase_if(results, [](const auto& result) { return result.second.ok(); });
  for (const auto& [destination, status] : results) {
    print_diagnostic(status.with_context(destination).message());
  }
  return results.empty();
}

}  // namespace

int render_templates(Options options) {
  const agent::Declared declared = agent::read_declared(service_sources(options));
  for (const std::string& error : declared.rejected) print_diagnostic(error);
  const Result<TemplateList> selected =
      select_templates(declared.templates, options.render_template);
  if (!selected.ok()) {
    print_diagnostic(selected.status().message());
    return 1;
  }
  templates::Sightings saved;
  for (const auto& each : *selected) saved.merge(templates::load_sightings(each.destination));
  const Result<templates::Snapshots> inputs =
      read_template_inputs(std::move(options), *selected, saved);
  if (!inputs.ok()) {
    print_diagnostic(inputs.status().message());
    return inputs.status().code() == StatusCode::kUnavailable ? EX_TEMPFAIL : 1;
  }
  return write_templates(*selected, *inputs) && declared.rejected.empty() ? 0 : 1;
}

int dry_run_templates(Options options) {
  agent::Sources sources = service_sources(options);
  sources.dry_run = true;
  const agent::Declared declared = agent::read_declared(sources);
  for (const std::string& error : declared.rejected) print_diagnostic(error);
  const Result<TemplateList> selected =
      select_templates(declared.templates, options.dry_run_template);
  const Result<templates::Snapshots> inputs =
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
