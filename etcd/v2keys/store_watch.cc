#include "etcd/v2keys/store_watch.h"

#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

StoreWatch::StoreWatch(rpc::CallTarget& store, const rpc::CallOptions& options,
                       const Layout& layout, int64_t from, Reader& reader)
    : reader_(reader), call_(store.start("/etcdserverpb.Watch/Watch", options, *this)) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(layout.record());
  create.set_range_end(layout.end());
  create.set_start_revision(from);
  create.set_prev_kv(true);
  call_->send(rpc::serialize_message(request));
}

StoreWatch::~StoreWatch() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

void StoreWatch::on_message(std::string_view message) {
  if (ended_) return;
  etcdserverpb::WatchResponse response;
  if (!rpc::parse_message(message, response).ok() || response.canceled()) {
    return end(response.compact_revision());
  }
  call_->want_message();
  bool destroyed = false;
  destroyed_ = &destroyed;
  std::vector<const mvccpb::Event*> changes;
  for (int i = 0; i < response.events_size(); ++i) {
    const int64_t revision = response.events(i).kv().mod_revision();
    changes.push_back(&response.events(i));
    const bool last =
        i + 1 == response.events_size() || response.events(i + 1).kv().mod_revision() != revision;
    if (!last) continue;
    reader_.on_revision(revision, changes);
    if (destroyed) return;
    changes.clear();
  }
  destroyed_ = nullptr;
}

void StoreWatch::on_finish(const rpc::CallResult&) {
  if (!ended_) end(0);
}

void StoreWatch::end(int64_t compacted) {
  ended_ = true;
  reader_.on_watch_end(compacted);
}

}  // namespace gatehouse::v2keys
