#include "etcd/v2keys/store_watch.h"

#include <string>
#include <utility>
#include <vector>

#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/transcode/wire_walker.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

// Splits one response into its encoded events as its parts arrive.
class StoreWatch::Decoder final : private transcode::WireWalker::Visitor {
 public:
  explicit Decoder(size_t size) : walker_(*Message::descriptor(), size, *this) {}

  // False if the response is malformed or cancels the watch.
  bool feed(std::string_view part) { return walker_.feed(part) && !canceled_; }
  std::vector<std::string> take_events() { return std::exchange(events_, {}); }
  int64_t compacted() const { return compacted_; }

 private:
  using Message = etcdserverpb::WatchResponse;
  using Walker = transcode::WireWalker;

  void on_number(Walker::Field field, std::string_view, uint64_t value) override {
    const int number = field != nullptr ? field->number() : 0;
    if (number == Message::kCanceledFieldNumber) canceled_ = value != 0;
    if (number == Message::kCompactRevisionFieldNumber) compacted_ = static_cast<int64_t>(value);
  }
  Walker::Content on_length(Walker::Field field, std::string_view, size_t) override {
    in_event_ = field != nullptr && field->number() == Message::kEventsFieldNumber;
    return in_event_ ? Walker::Content::kWhole : Walker::Content::kChunks;
  }
  void on_bytes(std::string_view bytes, bool) override {
    if (in_event_) events_.emplace_back(bytes);
  }

  Walker walker_;
  std::vector<std::string> events_;
  int64_t compacted_ = 0;
  bool canceled_ = false;
  bool in_event_ = false;
};

StoreWatch::StoreWatch(rpc::CallTarget& store, const rpc::CallOptions& options,
                       const Layout& layout, int64_t from, Reader& reader)
    : reader_(reader), call_(store.start(client::kWatch.path, options, *this)) {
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

void StoreWatch::on_part(std::string_view bytes, size_t remaining) {
  if (ended_) return;
  if (decoder_ == nullptr) decoder_ = std::make_unique<Decoder>(bytes.size() + remaining);
  if (!decoder_->feed(bytes)) return end(decoder_->compacted());
  call_->want_message();
  for (const std::string& encoded : decoder_->take_events()) {
    mvccpb::Event change;
    if (!rpc::parse_message(encoded, change).ok()) return end(0);
    if (change.kv().mod_revision() != revision_ && !end_revision()) return;
    revision_ = change.kv().mod_revision();
    reader_.on_change(std::move(change));
  }
  if (remaining > 0) return;
  decoder_.reset();
  end_revision();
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
