#include "common/tls/faults.h"

#include "common/tls/context_impl.h"
#include "common/tls/credentials.h"

namespace gatehouse::tls {
namespace {

template <typename Options>
std::vector<Fault> faults_of(const Options& options) {
  std::vector<Fault> faults;
  Credentials credentials;
  for (const CredentialSource& source : sources_of(options)) {
    const Status status = load(source, credentials);
    if (status.ok()) continue;
    std::string field = source.file.empty() ? "" : source.option;
    if (status.message().starts_with("tls: key_file")) field = "key_file";
    faults.push_back({field, status});
  }
  if (!faults.empty()) return faults;
  // Files that load one by one may still not do together.
  const Status status = Context::create(options, credentials).status();
  if (status.ok()) return {};
  return {{status.message().starts_with("tls: cert_file") ? "cert_file" : "", status}};
}

}  // namespace

const std::vector<std::string>& warnings(const Context& context) { return context.impl().warnings; }

std::vector<Fault> find_faults(const ServerOptions& options) { return faults_of(options); }
std::vector<Fault> find_faults(const ClientOptions& options) { return faults_of(options); }

}  // namespace gatehouse::tls
