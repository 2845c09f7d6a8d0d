#include "etcd/v2keys/store_watch.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/client/requests.h"

namespace gatehouse::v2keys {

StoreWatch::StoreWatch(rpc::CallTarget& store, const rpc::CallOptions& options,
                       const Layout& layout, int64_t from, Reader& reader)
    : reader_(reader), call_(store.start(client::kWatch.path, options, *this)) {
  call_->send(client::encode_watch({layout.record(), layout.end()},
                                   {.start_revision = from, .prev_kv = true}));
}

StoreWatch::~StoreWatch() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

void StoreWatch::on_part(std::string_view bytes, size_t remaining) {
  if (ended_) return;
  if (!response_) {
    response_.emplace(bytes.size() + remaining, std::bind_front(&StoreWatch::add_change, this));
  }
  if (!response_->feed(bytes) || response_->summary().canceled) {
    return end(response_->summary().compact_revision);
  }
  call_->want_message();
  for (mvccpb::Event& change : std::exchange(changes_, {})) {
    if (change.kv().mod_revision() != revision_ && !end_revision()) return;
    revision_ = change.kv().mod_revision();
    reader_.on_change(std::move(change));
  }
  if (remaining > 0) return;
  response_.reset();
  end_revision();
}

bool StoreWatch::add_change(const etcd::EventView& event) {
  mvccpb::Event& change = changes_.emplace_back();
  if (event.deleted) change.set_type(mvccpb::Event::DELETE);
  return rpc::parse_message(event.pair, *change.mutable_kv()).ok() &&
         (event.previous.empty() ||
          rpc::parse_message(event.previous, *change.mutable_prev_kv()).ok());
}

bool StoreWatch::end_revision() {
  if (std::exchange(revision_, 0) == 0) return true;
  bool destroyed = false;
  destroyed_ = &destroyed;
  reader_.on_revision_end();
  if (destroyed) return false;
  destroyed_ = nullptr;
  return true;
}

void StoreWatch::on_finish(const rpc::CallResult&) {
  if (!ended_) end(0);
}

void StoreWatch::end(int64_t compacted) {
  ended_ = true;
  reader_.on_watch_end(compacted);
}

}  // namespace gatehouse::v2keys
