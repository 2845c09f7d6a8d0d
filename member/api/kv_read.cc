// KV.Range and KV.RangeStream.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/range_query.h"
#include "member/api/long_read.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/api/validate.h"
#include "member/apply/describe.h"
#include "member/mvcc/range.h"

namespace gatehouse::api {

namespace {

constexpr const char* kReadKvService = "etcdserverpb.KV";

class Range final : public Unary, private PointReads::Read, private env::PacedWork::Item {
 public:
  using Unary::Unary;

 private:
  void run() override {
    began_us_ = context().lane.executor().now_us();
    if (!etcd::parse_range_request(request(), query_)) {
      return fail(etcd::errors::kUndecodable.status());
    }
    const Status valid = validate(query_);
    if (!valid.ok()) return fail(valid);
    query_.serializable ? look() : read_index();
  }
  void on_unreadable() override {
    context().read_times.range_request(context().lane.executor().now_us() - began_us_, false);
  }
  void on_readable() override { look(); }

  struct Found {
    Status status;
    std::string response;             // of few keys
    std::vector<std::string> pieces;  // of more
    size_t bytes = 0;
    int64_t count = 0;
    size_t items = 0;
  };
  static Found find(const mvcc::View& view, const etcd::RangeQuery& query,
                    const HeaderWriter& header) {
    mvcc::RangeOutcome outcome;
    Found found;
    found.status = mvcc::range(view, query, outcome);
    if (!found.status.ok()) return found;
    found.response.reserve(HeaderWriter::kMaxBytes);
    header.append(found.response, view.revision());
    if (std::ssize(outcome.items) <= kFewKeys) {
      mvcc::append_range_fields(outcome, found.response);
      found.bytes = found.response.size();
    } else {
      found.pieces = mvcc::range_pieces(outcome, found.response);
      for (const std::string& piece : found.pieces) found.bytes += piece.size();
    }
    found.count = outcome.count;
    found.items = outcome.items.size();
    return found;
  }

  void look() {
    Status allowed = identify();
    if (allowed.ok()) {
      allowed =
          context().callers.users().check_read(caller().caller(), query_.key, query_.range_end);
    }
    if (!allowed.ok()) return fail(allowed);
    context().store.count_ranges(1);
    if (mvcc::is_point(query_)) return context().points.add(*this, query_.key);
    const uint64_t now_us = context().lane.executor().now_us();
    const std::shared_ptr<const mvcc::View>& view = context().views.get();
    const int64_t keys = mvcc::reach(*view, query_);
    if (!takes_long(context(), *view, keys)) {
      if (keys > kFewKeys && !context().lists.begin(*this)) return;
      return tell(find(*view, query_, context().header), now_us);
    }
    struct Work {
      std::string request;
      std::shared_ptr<const mvcc::View> view;
      Found found;
    };
    const auto work = std::make_shared<Work>(Work{request(), view, {}});
    run_in_background(
        [work, header = context().header] {
          etcd::RangeQuery query;
          CHECK(etcd::parse_range_request(work->request, query));
          work->found = find(*work->view, query, header);
          work->view.reset();
        },
        [this, work, now_us] { tell(std::move(work->found), now_us); });
  }

  void on_turn() override {
    const uint64_t now_us = context().lane.executor().now_us();
    tell(find(*context().views.get(), query_, context().header), now_us);
  }

  void on_read(const PointReads::Outcome& outcome) override {
    std::string& response = outcome.scratch;
    context().header.append(response, outcome.revision);
    mvcc::append_point_fields(outcome.record, response);
    const size_t items = outcome.record.empty() ? 0 : 1;
    const Found found{
        .bytes = response.size(), .count = static_cast<int64_t>(items), .items = items};
    const Status status = account(found, outcome.began_us, outcome.ended_us);
    status.ok() ? respond(response) : fail(status);
  }

  void tell(Found&& found, uint64_t began_us) {
    const Status status = account(found, began_us, context().lane.executor().now_us());
    if (!status.ok()) return fail(status);
    found.pieces.empty() ? respond(found.response) : respond(std::move(found.pieces), found.bytes);
  }

  // Of a read that took from `began_us` to `end_us`. Returns how the call ends.
  Status account(const Found& found, uint64_t began_us, uint64_t end_us) {
    keys_ = found.count;
    context().read_times.range(
        end_us - began_us, found.status, [&] { return content(); },
        [&] {
          return "range_response_count:" + std::to_string(found.items) +
                 " size:" + std::to_string(found.bytes);
        });
    Status status = check_still_current();
    if (status.ok()) status = found.status;
    context().read_times.range_request(end_us - began_us_, status.ok());
    return status;
  }

  std::string content() const {
    etcdserverpb::RangeRequest message;
    static_cast<void>(rpc::parse_message(request(), message));
    return apply::compact_text(message);
  }
  RequestStats stats() const override {
    return {0, static_cast<int64_t>(request().size()), keys_,
            static_cast<int64_t>(response_bytes()), content()};
  }

  etcd::RangeQuery query_;  // views into request()
  uint64_t began_us_ = 0;
  int64_t keys_ = 0;
};

// The same answer in pieces, all of one view, the header, count and "more" with the last. In the
// order of keys each piece is looked up when the client has room for it; in another order the whole
// is sorted first.
class RangeStream final : public rpc::ServerHandler {
 public:
  RangeStream(rpc::ServerCall& call, Context& context) : call_(call), context_(context) {}
  ~RangeStream() override { abandon(); }

  void on_message(std::string_view message) override { request_.assign(message); }

  void on_half_close() override {
    if (!etcd::parse_range_request(request_, query_)) {
      return call_.finish(etcd::errors::kUndecodable.status());
    }
    Status valid = validate(query_);
    if (valid.ok()) valid = check_streamable();
    if (!valid.ok()) return call_.finish(valid);
    if (query_.serializable || context_.lane.readable_now()) return begin();
    read_ = context_.lane.read_index([this](const Status& status) {
      read_ = 0;
      if (!status.ok()) return call_.finish(status);
      begin();
    });
  }

  void on_can_send() override {
    if (view_ != nullptr) pump();
  }
  void on_cancel(const Status&) override { abandon(); }

 private:
  static constexpr int64_t kFirstPiece = 10;    // keys: soon, so that the client can begin
  static constexpr int64_t kLargestPiece = 4096;
  static constexpr size_t kPieceBytes = 256 * 1024;  // what a piece grows to

  Status check_streamable() const {
    const auto unimplemented = [](const char* text) {
      return Status(StatusCode::kUnimplemented, text);
    };
    if (!query_.default_order()) {
      return unimplemented("RangeStream does not support custom sort orders");
    }
    if (query_.min_mod_revision != 0 || query_.max_mod_revision != 0 ||
        query_.min_create_revision != 0 || query_.max_create_revision != 0) {
      return unimplemented("RangeStream does not support revision filters");
    }
    return Status();
  }

  void begin() {
    const auth::Store& users = context_.callers.users();
    const Result<Identity> who = context_.callers.identify(call_);
    if (!who.ok()) return call_.finish(who.status());
    const Status allowed = users.check_read(who->caller(), query_.key, query_.range_end);
    if (!allowed.ok()) return call_.finish(allowed);
    caller_revision_ = who->revision;
    view_ = context_.views.get();
    const Status status = view_->check_revision(query_.revision);
    if (!status.ok()) return call_.finish(status);
    header_revision_ = view_->revision();
    left_ = query_.limit > 0 ? query_.limit : INT64_MAX;
    total_ = view_->count(query_.key, query_.range_end, query_.revision);
    if (query_.count_only) left_ = 0;
    next_key_.assign(query_.key);
    if (query_.sort_target != 0 && !query_.count_only) return sort();
    pump();
  }

  void sort() {
    context_.store.count_ranges(1);
    sorted_ = std::make_shared<Sorted>();
    if (!takes_long(context_, *view_, mvcc::reach(*view_, query_))) {
      sorted_->status = mvcc::range(*view_, query_, sorted_->outcome);
      return begin_sorted();
    }
    waits_ = std::make_shared<bool>(true);
    context_.background.run(
        context_.lane.executor(),
        [work = sorted_, view = view_, request = request_] {
          etcd::RangeQuery query;
          CHECK(etcd::parse_range_request(request, query));
          work->status = mvcc::range(*view, query, work->outcome);
        },
        [this, waits = std::weak_ptr<bool>(waits_)] {
          if (!waits.expired()) begin_sorted();
        });
  }
  void begin_sorted() {
    if (!sorted_->status.ok()) return finish(sorted_->status);
    sorted_->ready = true;
    pump();
  }

  void pump_sorted() {
    const mvcc::RangeOutcome& outcome = sorted_->outcome;
    while (sorted_->ready && call_.can_send()) {
      std::string rows;
      size_t& next = sorted_->next;
      while (next < outcome.items.size() && rows.size() < kPieceBytes) {
        mvcc::append_range_item(outcome, next++, rows);
      }
      const bool last = next == outcome.items.size();
      std::string response;
      if (last) context_.header.append(response, header_revision_);
      response += rows;
      if (last) {
        codec::append_bool_field(response, etcd::fields::RangeResponse::kMore, outcome.more);
        codec::append_int64_field(response, etcd::fields::RangeResponse::kCount, outcome.count);
      }
      send(response);
      if (last) return finish(Status());
    }
  }

  void pump() {
    if (sorted_ != nullptr) return pump_sorted();
    while (call_.can_send()) {
      etcd::RangeQuery query = query_;
      query.key = next_key_;
      query.count_only = false;
      query.limit = std::min(piece_, left_);
      mvcc::RangeOutcome outcome;
      if (left_ > 0) {
        const Status status = mvcc::range(*view_, query, outcome);
        context_.store.count_ranges(1);
        if (!status.ok()) return finish(status);
        left_ -= static_cast<int64_t>(outcome.items.size());
      }
      const bool last = left_ == 0 || !outcome.more;
      sent_ += static_cast<int64_t>(outcome.items.size());
      if (!last) next_key_ = std::string(outcome.items.back().key) + '\0';
      std::string response;
      if (last) {
        context_.header.append(response, header_revision_);
        outcome.more = !query_.count_only && sent_ < total_;
        outcome.count = total_;
      } else {
        outcome.more = false;
        outcome.count = 0;
      }
      mvcc::append_range_fields(outcome, response);
      if (response.size() < kPieceBytes / 2) piece_ = std::min(piece_ * 2, kLargestPiece);
      if (response.size() > kPieceBytes) piece_ = std::max<int64_t>(piece_ / 2, 1);
      send(response);
      if (last) return finish(Status());
    }
  }

  void send(std::string_view response) {
    std::string message;
    codec::append_bytes_field(message, etcd::fields::RangeStreamResponse::kRangeResponse, response);
    call_.send(message);
  }

  void finish(const Status& status) {
    sorted_.reset();
    view_.reset();
    const bool current =
        caller_revision_ == 0 || caller_revision_ == context_.callers.users().revision();
    call_.finish(current ? status : etcd::errors::kOldAuthRevision.status());
  }
  void abandon() {
    waits_.reset();
    sorted_.reset();
    view_.reset();
    if (read_ != 0) context_.lane.cancel_read(std::exchange(read_, 0));
  }

  rpc::ServerCall& call_;
  Context& context_;
  std::string request_;
  etcd::RangeQuery query_;  // views into request_
  uint64_t read_ = 0;
  uint64_t caller_revision_ = 0;
  std::shared_ptr<const mvcc::View> view_;
  struct Sorted {
    Status status;
    mvcc::RangeOutcome outcome;  // views into view_
    bool ready = false;
    size_t next = 0;  // of the outcome's items
  };
  std::shared_ptr<Sorted> sorted_;  // null in the order of keys
  std::shared_ptr<bool> waits_;     // gone when nobody waits for what is sorted on another thread
  std::string next_key_;
  int64_t header_revision_ = 0;
  int64_t piece_ = kFirstPiece;
  int64_t left_ = 0;   // keys that may still be sent
  int64_t sent_ = 0;
  int64_t total_ = 0;  // keys in the range
};

}  // namespace

void add_kv_reads(rpc::Server& server, Context& context) {
  add_method<Range>(server, context, kReadKvService, "Range");
  add_method<RangeStream>(server, context, kReadKvService, "RangeStream",
                          rpc::MethodKind::kServerStream);
}

}  // namespace gatehouse::api
