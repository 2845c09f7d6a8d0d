// Any request makes exactly one audit line of UTF-8. Tokens and metrics pages never crash a reader.
#include <string_view>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "ctl/doctor/metrics_page.h"
#include "etcd/rpcs.h"
#include "etcd/usage/audit_entry.h"
#include "etcd/usage/token_users.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const usage::MethodInfo method(etcd::all_rpcs()[data[0] % etcd::all_rpcs().size()].path);
  const std::string_view key = usage::summarize(method, input.substr(1)).key;
  CHECK(key.starts_with(usage::traffic_prefix(key)));
  usage::AuditEntry entry;
  entry.address = usage::split_address(input).host;
  entry.user = usage::TokenUsers().find(input).value_or("");
  entry.request = usage::details_of(method, input.substr(1));
  const std::string line = usage::audit_line(entry);
  CHECK(is_utf8(line) && line.find('\n') == line.size() - 1);
  static_cast<void>(ctl::MetricsPage(input).quantile("h", 0.99));
  return 0;
}
