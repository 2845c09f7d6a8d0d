#include "proxy/usage/held_clients.h"

#include <utility>

namespace gatehouse::usage {

HeldClients::Loop::Loop(std::shared_ptr<HeldClients> all, env::Executor& executor,
                        const upstream::CallQueue& queue)
    : all_(std::move(all)), ask_(lifetime_.guard_on(executor, [&queue](const Reply& reply) {
        std::vector<Row> rows;
        for (const auto& each : queue.backlogs()) {
          rows.push_back({std::string(each.client), each.kind, each.calls, each.longest_wait_us});
        }
        reply(std::move(rows));
      })) {
  const MutexLock lock(all_->mutex_);
  all_->loops_.push_back(this);
}

HeldClients::Loop::~Loop() {
  const MutexLock lock(all_->mutex_);
  std::erase(all_->loops_, this);
}

size_t HeldClients::Loop::ask_all(const Reply& reply) const {
  const MutexLock lock(all_->mutex_);
  for (const Loop* loop : all_->loops_) loop->ask_(reply);
  return all_->loops_.size();
}

}  // namespace gatehouse::usage
