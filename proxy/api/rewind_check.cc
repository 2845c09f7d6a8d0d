#include "proxy/api/rewind_check.h"

#include <utility>

#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/history_check.h"
#include "proxy/mirror/revision_question.h"

namespace gatehouse::proxy::api {

RewindCheck::RewindCheck(const rpc::ServerCall& client, upstream::Upstream& upstream,
                         UniqueFunction<void(int64_t watch_id)> on_rewound)
    : client_(client),
      upstream_(upstream),
      on_rewound_(std::move(on_rewound)),
      timer_(upstream.executor(), [this] { read(); }) {}

void RewindCheck::add(int64_t watch_id, int64_t revision, std::string key) {
  doubts_[watch_id] = {.revision = revision, .key = std::move(key)};
  if (!call_ && !timer_.armed()) timer_.arm(0);
}

void RewindCheck::clear() {
  doubts_.clear();
  call_.reset();
  timer_.cancel();
}

void RewindCheck::read() {
  if (doubts_.empty()) return;
  for (auto& [id, doubt] : doubts_) doubt.asked = true;
  rpc::CallOptions options;
  options.metadata = usage::forwarded_metadata(client_.metadata(), client_.peer().address);
  upstream::Target target(upstream_, {.repeat = upstream::Repeat::kUntilAnswered});
  call_ = rpc::call_unary(target, client::kRange.path, options,
                          mirror::revision_request(doubts_.begin()->second.key, /*revision=*/0),
                          [this](const rpc::CallResult& result, std::string_view response) {
                            const std::unique_ptr<rpc::ClientCall> done = std::move(call_);
                            on_answer(result.status, response);
                          });
}

void RewindCheck::on_answer(const Status& status, std::string_view response) {
  // A restored member accepts watchers before it has a leader. A denial, however, would only recur.
  constexpr uint64_t kRetryMs = 1000;
  if (!status.ok() && !mirror::is_denial(status)) return timer_.arm(kRetryMs);
  const int64_t revision = mirror::header_of(response).revision;
  for (const auto& [id, doubt] : doubts_) {
    if (status.ok() && doubt.asked && doubt.revision > revision) on_rewound_(id);
  }
  std::erase_if(doubts_, [](const auto& each) { return each.second.asked; });
  if (!doubts_.empty()) timer_.arm(0);
}

}  // namespace gatehouse::proxy::api
