#include "proxy/mirror/listing.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/client/methods.h"

namespace gatehouse::mirror {

Listing::Listing(KeyRange range, upstream::Upstream& upstream, Caller caller, Owner& owner,
                 size_t max_bytes)
    : pager_(range, /*revision=*/0),
      upstream_(upstream),
      caller_(std::move(caller)),
      owner_(owner),
      asked_ms_(upstream.executor().now_ms()),
      max_bytes_(max_bytes) {
  if (max_bytes_ != SIZE_MAX) pager_.start_small();
  ask_page();
}

void Listing::ask_page(int attempt) {
  rpc::CallOptions options;
  options.max_silence_ms = kMaxSilenceMs;
  const size_t left = max_bytes_ - std::min(max_bytes_, bytes_);
  const bool last = max_bytes_ != SIZE_MAX && left < pager_.max_response_bytes();
  options.max_receive_bytes = last ? left : pager_.max_response_bytes();
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options), pager_.request(),
      [this, attempt, last](const rpc::CallResult& result, std::string_view response) {
        if (result.status.ok()) return on_response(response);
        if (last && result.status.code() == StatusCode::kResourceExhausted) {
          // Its size is unknown, so the estimate makes the attempts grow geometrically.
          CHECK(!owner_.on_page({}, bytes_, 4 * max_bytes_));
          return;
        }
        const bool interrupted = result.status.code() == StatusCode::kUnavailable ||
                                 result.status.code() == StatusCode::kDeadlineExceeded;
        if (interrupted && bytes_ > 0 && attempt < kMaxPageAttempts) return ask_page(attempt + 1);
        pager_.shrink(result.status) ? ask_page() : owner_.on_list_failed(result.status);
      },
      connection_);
}

void Listing::on_response(std::string_view response) {
  const auto page = pager_.read(response, [this](const etcd::KeyValue&, std::string_view pair) {
    keys_.put(EntryRef::parse(pair));
  });
  if (!page.ok()) return owner_.on_list_failed(page.status());
  if (connection_ == upstream::kAnyConnection) connection_ = upstream_.last_connection();
  bytes_ += response.size();
  if (!owner_.on_page(page->header, bytes_, page->bytes_to_come)) return;
  if (!pager_.done()) return ask_page();
  owner_.on_listed(std::exchange(keys_, Tree()), pager_.revision(), asked_ms_);
}

}  // namespace gatehouse::mirror
