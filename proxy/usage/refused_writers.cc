#include "proxy/usage/refused_writers.h"

#include <algorithm>
#include <optional>

#include "etcd/usage/forwarded.h"
#include "etcd/usage/quota_lines.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {

void name_refused_writer(quota::SharedBrake& brake, LocalClients& programs,
                         const log::Logger& logger, std::string_view user,
                         const env::PeerInfo& peer, uint64_t now_ms) {
  const std::string_view connection = client_name(peer.address);
  if (!brake.awaits_names(connection)) return;
  const std::optional<LocalClient> local = programs.find_quickly(local_connection(peer));
  const std::string client = local ? describe(*local, connection) : std::string(connection);
  for (const quota::Refusal& refusal : brake.name(connection, user, client, now_ms)) {
    const gatehousepb::RefusedRow row = row_of(refusal);
    LOG_WARN(logger, "refusing a writer that would fill the database",
             {"directory", row.directory()}, {"user", row.user()}, {"client", row.client()},
             {"bytes-per-minute", row.offered_bytes()}, {"remedy", kRefusedWriterRemedy});
  }
}

gatehousepb::RefusedRow row_of(const quota::Refusal& refusal) {
  gatehousepb::RefusedRow row;
  row.set_directory(printable(refusal.directory));
  row.set_user(printable(refusal.user));
  row.set_client(printable(refusal.client));
  row.set_offered_bytes(refusal.offered_bytes);
  return row;
}

std::vector<std::string> quota_problems(const quota::SharedBrake& brake, uint64_t now_ms) {
  std::vector<std::string> problems;
  for (const quota::Refusal& refusal : brake.refusals(now_ms)) {
    std::string line(kRefusedWriterLine);
    line.append(refusal.user.empty() ? describe(row_of(refusal)) : std::string(kHiddenWriter));
    line.append("; ").append(kRefusedWriterRemedy);
    if (!std::ranges::contains(problems, line)) problems.push_back(std::move(line));
  }
  if (const std::string obstacle = brake.obstacle(); !obstacle.empty()) {
    problems.push_back(std::string(kUnguardedQuotaLine) + obstacle);
  }
  return problems;
}

}  // namespace gatehouse::usage
