#include "proxy/options/files.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/file_state.h"
#include "common/tls/credentials.h"
#include "common/tls/faults.h"
#include "proxy/host/templates/render.h"

namespace gatehouse::proxy {

namespace {

void check_clients_side(const Options& options, config::Mistakes* mistakes) {
  if (!options.client_tls || options.auto_tls) return;
  for (const tls::Fault& fault : tls::find_faults(*options.client_tls)) {
    std::string name = fault.field.empty() ? "cert-file" : fault.field;
    std::replace(name.begin(), name.end(), '_', '-');
    mistakes->add(name == "crl-file" ? "client-crl-file" : name, fault.status);
  }
}

bool wants_tls(const Destination& destination) {
  return destination.tls_unless_stated ||
         std::any_of(destination.endpoints.begin(), destination.endpoints.end(),
                     [](const std::string& endpoint) {
                       const Result<net::Address> address = net::parse_address(endpoint);
                       return address.ok() && address->tls();
                     });
}

std::vector<tls::Fault> members_side(const Destination& destination) {
  if (!wants_tls(destination)) return {};
  return tls::find_faults(destination.member_tls);
}

// A certificate that cannot be loaded is reported elsewhere.
Status check_usage(const Destination& destination) {
  const tls::ClientOptions& own = destination.member_tls;
  if (own.cert_file.empty()) return {};
  tls::Credentials credentials;
  const Status loaded =
      tls::load({tls::CredentialSource::Kind::kIdentity, "cert_file", own.cert_file, own.key_file},
                credentials);
  if (!loaded.ok() || credentials.identity->certificates.front().for_clients) return {};
  return invalid_argument("--cert: " + own.cert_file +
                          " is not valid for client authentication (extended key usage), so "
                          "members would refuse it; reissue it with the usage clientAuth");
}

}  // namespace

void check_certificate_usages(const Options& options, config::Mistakes* mistakes) {
  mistakes->add("cert", check_usage(options));
  for (const Options::Route& route : options.routes) {
    if (route.member_tls.cert_file == options.member_tls.cert_file) continue;
    mistakes->add("", check_usage(route).with_context("route " + route.name));
  }
}

Status check_declarations(const Options& options) {
  agent::Sources sources = service_sources(options);
  if (!file_state(sources.directory).exists()) sources.directory.clear();
  const std::vector<std::string> mistakes = agent::find_mistakes(sources, templates::check_source);
  if (mistakes.empty()) return {};
  return invalid_argument(fmt::format(
      "{}; correct it and upgrade again (--check-config lists all errors)", mistakes.front()));
}

void check_files(const Options& options, config::Mistakes* mistakes) {
  mistakes->add("audit-log",
                config::check_log_output(options.audit.path).with_context("--audit-log"));
  for (const std::string& output : options.log.outputs) {
    mistakes->add("log-outputs", config::check_log_output(output).with_context("--log-outputs"));
  }
  if (options.auto_tls) {
    mistakes->add("data-dir", config::check_directory(options.data_dir).with_context("--data-dir"));
  }
  mistakes->add("mirror-dir",
                config::check_directory(options.mirror_dir).with_context("--mirror-dir"));
  mistakes->add("services-dir",
                config::check_directory(options.services_dir).with_context("--services-dir"));
  check_clients_side(options, mistakes);
  for (const tls::Fault& fault : members_side(options)) {
    const bool key = fault.field == "key_file";
    mistakes->add(fault.field == "ca_file" ? "cacert" : key ? "key" : "cert", fault.status);
  }
  check_certificate_usages(options, mistakes);
  for (std::string& mistake :
       agent::find_mistakes(service_sources(options), templates::check_source)) {
    mistakes->add("", std::move(mistake));
  }
  for (const Options::Route& route : options.routes) {
    for (const tls::Fault& fault : members_side(route)) {
      mistakes->add("", fault.status.with_context("route " + route.name));
    }
  }
}

}  // namespace gatehouse::proxy
