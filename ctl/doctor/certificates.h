// When the certificates of a cluster expire.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ctl/client/rpc.h"
#include "ctl/doctor/metrics_page.h"

namespace gatehouse::ctl {

struct Expiry {
  std::string what;
  double unix_s = 0;
};

// The files that a Gatehouse member or proxy has loaded.
std::vector<Expiry> expiries_in(const MetricsPage& metrics, const std::string& owner);

// What the running proxies have reported in their host records: one entry for each group and time.
// Empty if the records cannot be read.
std::vector<Expiry> host_expiries(Client& client);
// The files of --cert and --cacert.
std::vector<Expiry> own_expiries(const Credentials& tls);

// The earliest expiry in the chain that a TCP endpoint presents. The handshake verifies nothing
// and carries no request, so it also works for peer ports and for expired certificates. Blocks for
// up to a few seconds.
std::optional<Expiry> served_expiry(const std::string& endpoint);

}  // namespace gatehouse::ctl
