#include "etcd/v2keys/read.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "etcd/client/methods.h"

namespace gatehouse::v2keys {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

Step Read::begin() {
  TxnRequest reads;
  add_range(*reads.add_success(), layout_.directory(request_.path), layout_.behind(request_.path),
            page())
      .set_serializable(serializable());
  if (request_.path != "/") {
    add_range(*reads.add_success(), layout_.file(request_.path)).set_serializable(serializable());
  }
  return txn(reads, [this](const TxnResponse& found) { return on_found(found); });
}

Step Read::on_found(const TxnResponse& found) {
  revision_ = found.header().revision();
  term_ = found.header().raft_term();
  const auto range = [&](int i) -> const RangeResponse& {
    return i < found.responses_size() ? found.responses(i).response_range()
                                      : RangeResponse::default_instance();
  };
  if (request_.path == "/" || range(0).kvs_size() > 0) {
    listing_.emplace(layout_, request_.path, request_.recursive);
    return add(range(0));
  }
  if (range(1).kvs_size() > 0) return answer(file_node(request_.path, range(1).kvs(0)));
  return explain(request_.path, revision_, /*only_files=*/false, [this]() -> Step {
    return error_response({ErrorCode::kKeyNotFound, request_.path}, revision_);
  });
}

Step Read::add(const RangeResponse& found) {
  constexpr size_t kNodeBytes = 300;
  for (const mvccpb::KeyValue& kv : found.kvs()) {
    listing_->add(kv);
    held_bytes_ += kNodeBytes + 3 * (kv.key().size() + kv.value().size());
  }
  if (found.more() && found.kvs_size() > 0) {
    return read_on(listing_->next_key(found.kvs(found.kvs_size() - 1).key()));
  }
  return answer(listing_->take());
}

Step Read::read_on(const std::string& key) {
  RangeRequest range;
  range.set_key(key);
  range.set_range_end(layout_.behind(request_.path));
  range.set_limit(page());
  range.set_revision(revision_);
  range.set_serializable(serializable());
  return call(
      client::kRange, range, [this](const RangeResponse& found) { return add(found); },
      [this, key](const Status& status) -> std::optional<Step> {
        if (status.code() != StatusCode::kOutOfRange || !serializable()) return std::nullopt;
        needs_leader_ = true;
        return read_on(key);
      });
}

Response Read::answer(const Node& node) const {
  Response response;
  response.index = revision_;
  response.raft_term = term_;
  response.body = action_json("get", node, nullptr, now_ms_) + "\n";
  return response;
}

Step Wait::begin() {
  // A read at the revision fails where a watch from there would.
  constexpr uint64_t kMax = std::numeric_limits<int64_t>::max();
  from_ = static_cast<int64_t>(std::min(request_.wait_index, kMax));
  return look(from_);
}

Step Wait::look(int64_t revision) {
  // All that the watch will have: who may not read that is told now.
  RangeRequest range;
  range.set_key(layout_.record());
  range.set_range_end(layout_.end());
  range.set_limit(1);
  range.set_keys_only(true);
  range.set_serializable(request_.one_member);
  range.set_revision(revision);
  return call(
      client::kRange, range,
      [this](const RangeResponse& found) -> Step {
        Response response;
        response.index = found.header().revision();
        response.raft_term = found.header().raft_term();
        response.wait_from = from_;
        response.wait_is_late = late_;
        return response;
      },
      [this, revision](const Status& status) -> std::optional<Step> {
        if (status.code() != StatusCode::kOutOfRange || revision == 0) return std::nullopt;
        // Of the future, or compacted. Either error comes without the store's revision.
        late_ = status.message().find("compacted") != std::string::npos;
        return look(0);
      });
}

}  // namespace gatehouse::v2keys
