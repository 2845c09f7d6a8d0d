#include "proxy/usage/refused_writers.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "etcd/usage/forwarded.h"
#include "etcd/usage/quota_lines.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {

void RefusedWriters::operator()(std::string_view user, const env::PeerInfo& peer,
                                env::Executor& executor) const {
  const std::string address(client_name(peer.address));
  const std::vector<quota::Refusal> refusals = brake.identify(address, user, executor.now_ms());
  if (refusals.empty()) return;
  const auto report = [self = *this, refusals, address](const std::optional<LocalClient>& local) {
    for (quota::Refusal refusal : refusals) {
      refusal.client = local ? describe(*local, address) : address;
      self.brake.set_client(refusal.directory, refusal.client);
      const gatehousepb::RefusedRow row = row_of(refusal);
      LOG_WARN(self.logger, "refusing a writer that would fill the database",
               {"directory", row.directory()}, {"user", row.user()}, {"client", row.client()},
               {"bytes-per-minute", row.offered_bytes()}, {"remedy", kRefusedWriterRemedy});
    }
  };
  // A short-lived client may have left before a search in the background begins.
  const std::string connection(local_connection(peer));
  const std::optional<LocalClient> quick = programs.find_quickly(connection);
  if (!quick || quick->pid != 0) return report(quick);
  const auto search_longer = [&all = programs, connection, quick, report] {
    ProcessSearch search(ProcessSearch::Clock::now() + std::chrono::seconds(5));
    const std::optional<LocalClient> found = all.find(connection, search);
    report(found ? found : quick);
  };
  background.run(executor, search_longer, [] {});
}

gatehousepb::RefusedRow row_of(const quota::Refusal& refusal) {
  gatehousepb::RefusedRow row;
  row.set_directory(printable(refusal.directory));
  row.set_user(printable(refusal.user));
  row.set_client(printable(refusal.client));
  row.set_offered_bytes(refusal.offered_bytes);
  return row;
}

std::vector<std::string> quota_problems(const quota::SharedBrake& brake, bool public_names,
                                        uint64_t now_ms) {
  std::vector<std::string> problems;
  for (const quota::Refusal& refusal : brake.refusals(now_ms)) {
    std::string line(kRefusedWriterLine);
    const bool hidden = !public_names || !refusal.user.empty();
    line.append(hidden ? std::string(kHiddenWriter) : describe(row_of(refusal)));
    line.append("; ").append(kRefusedWriterRemedy);
    if (!std::ranges::contains(problems, line)) problems.push_back(std::move(line));
  }
  if (const std::string obstacle = brake.obstacle(); !obstacle.empty()) {
    problems.push_back(std::string(kUnguardedQuotaLine) + obstacle);
  }
  return problems;
}

}  // namespace gatehouse::usage
