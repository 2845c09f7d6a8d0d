#include "proxy/api/kv.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"
#include "proxy/api/range_handler.h"
#include "proxy/mirror/range.h"

namespace gatehouse::proxy::api {

namespace {

using etcd::fields::RangeStreamResponse;
using mirror::Mirror;

// The same answer in pieces, each when the client has room for it: keys in order, and with the last
// the header, count and "more".
class RangeStream final : public RangeHandler {
 public:
  RangeStream(rpc::ServerCall& call, const ReadSources& sources, const Rpc& rpc,
              upstream::Upstream& upstream, UpstreamLimits limits)
      : RangeHandler(call, sources), rpc_(rpc), upstream_(upstream), limits_(limits) {}

  void on_can_send() override {
    if (member_side_) return member_side_->on_can_send();
    if (pieces_ || sorted_) pump();
  }
  void on_cancel(const Status& why) override {
    if (member_side_) member_side_->on_cancel(why);
    pieces_.reset();
    RangeHandler::on_cancel(why);
  }

 private:
  static constexpr size_t kPieceBytes = rpc::kPartWindowBytes;

  bool relays() const override { return false; }

  // The rest has no such answer: a member says so.
  bool can_answer() const override {
    if (!mirror::streamable(read().query)) return false;
    const Mirror* mirror = read().find_mirror();
    return mirror == nullptr || mirror->members_stream() || adds_streams(*mirror);
  }

  // Whether there are streams though the members have none. A mirror that made itself may go again:
  // if it added them, they would come and go.
  static bool adds_streams(const Mirror& mirror) {
    return !mirror.automatic() && !mirror.members_stream();
  }

  void answer_from(Mirror& mirror, const mirror::Tree& tree,
                   const etcd::ResponseHeader& header) override {
    etcd::append_header(header_, header);
    if (read().query.sort_target != 0) {
      sorted_.emplace(tree, read().query, mirror.keys_only_with_lease());
    } else {
      pieces_.emplace(tree, read().query, mirror.keys_only_with_lease());
    }
    pump();
  }

  void pump() {
    while (read().call.can_send()) {
      std::string rows;
      if (sorted_ ? sorted_->read_rows(kPieceBytes, rows) : pieces_->next(kPieceBytes, rows)) {
        count_saved(rows);
        send({}, rows);
        continue;
      }
      if (pieces_) pieces_->append_totals(rows);
      count_saved(rows);
      send(header_, rows);
      return finish(Status());
    }
  }

  void count_saved(std::string_view rows) {
    if (Mirror* const mirror = read().find_mirror()) mirror->count_saved(rows.size());
    read().count_served(rows.size());
  }

  void finish(const Status& status) {
    pieces_.reset();
    read().call.finish(status);
  }

  void send(std::string_view header, std::string_view rest) {
    std::string message;
    codec::append_tag(message, RangeStreamResponse::kRangeResponse, codec::WireType::kBytes);
    codec::append_varint(message, header.size() + rest.size());
    message.append(header).append(rest);
    read().call.send(message);
  }

  void ask_member(const mirror::Decision& decision, bool bypass) override {
    const mirror::MirrorList& mirrors = read().reader.list();
    const bool adds = std::any_of(mirrors.begin(), mirrors.end(),
                                  [](const auto& mirror) { return adds_streams(*mirror); });
    // The whole as one piece is what members before 3.7 can do.
    if (adds && mirror::streamable(read().query)) return RangeHandler::ask_member(decision, bypass);
    const mirror::Metrics& metrics = read().reader.metrics();
    (bypass ? metrics.bypass : metrics.miss).add();
    metrics.cache_misses.add();
    pass_on_ = passthrough_factory(
        upstream_, rpc_, limits_, nullptr,
        [this](const rpc::ServerCall&, std::string_view message) { on_member_message(message); });
    member_side_ = pass_on_(read().call);
    member_side_->on_message(read().request_for(decision));
    member_side_->on_half_close();
  }
  void hand_on(std::string_view response) override { send({}, response); }

  void on_member_message(std::string_view message) {
    received_bytes_ += message.size();
    codec::ProtoFields fields(message);
    if (!fields.next() || fields.number() != RangeStreamResponse::kRangeResponse) return;
    const int64_t revision = etcd::header_revision(fields.bytes());
    if (revision == 0) return;  // only the last piece has a header
    read().raise_floor(revision);
    read().note_demand(received_bytes_, /*truncated=*/read().query.limit > 0);
  }

  const Rpc& rpc_;
  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  rpc::Server::HandlerFactory pass_on_;
  std::unique_ptr<rpc::ServerHandler> member_side_;  // once a member is asked
  size_t received_bytes_ = 0;
  std::string header_;
  std::optional<mirror::RangePieces> pieces_;  // once a mirror answers, until the last is sent
  std::optional<mirror::RangeCursor> sorted_;  // the same for another order
};

}  // namespace

rpc::Server::HandlerFactory range_factory(const ReadSources& sources) {
  return [sources](rpc::ServerCall& call) { return std::make_unique<RangeHandler>(call, sources); };
}

rpc::Server::HandlerFactory range_stream_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                                 const ReadSources& sources,
                                                 UpstreamLimits limits) {
  return [&rpc, &upstream, sources, limits](rpc::ServerCall& call) {
    return std::make_unique<RangeStream>(call, sources, rpc, upstream, limits);
  };
}

}  // namespace gatehouse::proxy::api
