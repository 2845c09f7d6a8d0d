#include "proxy/mirror/revision_check.h"

#include <algorithm>
#include <string>
#include <utility>

namespace gatehouse::mirror {

void RevisionCheck::ask(Caller caller) {
  if (question_) {
    next_ = std::move(caller);
    return;
  }
  int64_t oldest = INT64_MAX;
  for (Listener* listener : listeners_) {
    listener->on_asking(*this);
    if (const int64_t shown = listener->oldest_shown()) oldest = std::min(oldest, shown);
  }
  question_ = std::make_unique<RevisionQuestion>(
      upstream_, std::move(caller), oldest == INT64_MAX ? 0 : oldest,
      [this](int64_t revision) {
        for (Listener* listener : listeners_) listener->on_compacted(revision);
      },
      [this](const rpc::CallResult& result, std::string_view response) {
        for (Listener* listener : listeners_) listener->on_answer(*this, result, response);
        const std::unique_ptr<RevisionQuestion> done = std::move(question_);
        if (next_) ask(*std::exchange(next_, std::nullopt));
      });
}

}  // namespace gatehouse::mirror
