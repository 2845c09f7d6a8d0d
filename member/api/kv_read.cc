// KV.Range and KV.RangeStream.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/lifetime.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/range_proof.h"
#include "etcd/range_query.h"
#include "member/api/long_read.h"
#include "member/api/response_cost.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/api/validate.h"
#include "member/apply/describe.h"
#include "member/backend/cache_only.h"
#include "member/mvcc/range.h"
#include "member/mvcc/range_cursor.h"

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
    std::string response;                       // of few keys
    std::vector<std::string> pieces;            // of more
    std::unique_ptr<mvcc::RangeCursor> cursor;  // of a large response
    int64_t revision = 0;                       // for the cursor's header
    size_t bytes = 0;                           // with a cursor: excluding the header
    int64_t count = 0;
    size_t items = 0;
  };
  // `keys` is the query's reach.
  static Found find(const std::shared_ptr<const mvcc::View>& view, const etcd::RangeQuery& query,
                    int64_t keys, const HeaderWriter& header) {
    Found found{.status = view->check_revision(query.revision), .revision = view->revision()};
    if (!found.status.ok()) return found;
    found.response.reserve(HeaderWriter::kMaxBytes);
    header.append(found.response, found.revision);
    if (keys > mvcc::RangeCursor::kKeptKeys && mvcc::RangeCursor::can_scan(query)) {
      scan(view, query, found);
    } else {
      collect(view, query, found);
    }
    return found;
  }

  static void scan(const std::shared_ptr<const mvcc::View>& view, const etcd::RangeQuery& query,
                   Found& found) {
    found.cursor = std::make_unique<mvcc::RangeCursor>(view, query);
    found.bytes = found.cursor->measure();
    found.count = found.cursor->count();
    found.items = found.cursor->rows();
    found.status = found.cursor->status();
    if (!found.status.ok() || found.bytes > rpc::max_built_bytes()) return;
    found.bytes += found.response.size();
    found.response.reserve(found.bytes);
    found.cursor->read(SIZE_MAX, found.response);
    found.status = std::exchange(found.cursor, nullptr)->status();
  }

  static void collect(const std::shared_ptr<const mvcc::View>& view, const etcd::RangeQuery& query,
                      Found& found) {
    mvcc::RangeOutcome outcome;
    found.status = mvcc::unverified_range(*view, query, outcome);
    if (!found.status.ok()) return;
    found.bytes = mvcc::range_fields_size(outcome);
    found.count = outcome.count;
    found.items = outcome.items.size();
    if (found.bytes > rpc::max_built_bytes()) {
      found.cursor = std::make_unique<mvcc::RangeCursor>(view, query, std::move(outcome));
      return;
    }
    found.status = mvcc::verify_range(*view, outcome);
    if (!found.status.ok()) return;
    found.bytes += found.response.size();
    if (std::ssize(outcome.items) <= kFewKeys) {
      mvcc::append_range_fields(outcome, found.response);
    } else {
      found.pieces = mvcc::range_pieces(outcome, found.response);
    }
  }

  // The index has the checksums, so no value is read.
  Found digest(const mvcc::View& view) {
    const etcd::RangeQuery query{.key = query_.key,
                                 .range_end = query_.range_end,
                                 .limit = etcd::kMaxDigestKeys,
                                 .revision = query_.revision,
                                 .keys_only = true};
    mvcc::RangeOutcome outcome;
    Found found{.status = mvcc::range(view, query, outcome), .count = outcome.count};
    etcd::RangeDigest digest;
    for (const mvcc::Item& item : outcome.items) digest.add(item.checksum);
    context().header.append(found.response, view.revision());
    codec::append_int64_field(found.response, etcd::fields::RangeResponse::kCount, outcome.count);
    digest.append_to(found.response);
    found.bytes = found.response.size();
    return found;
  }

  void look() {
    Status allowed = identify();
    if (allowed.ok()) {
      allowed =
          context().callers.users().check_read(caller().caller(), query_.key, query_.range_end);
    }
    if (!allowed.ok()) return fail(allowed);
    if (mvcc::is_point(query_)) {
      context().store.count_ranges(1);
      return context().points.add(*this, query_.key);
    }
    const std::shared_ptr<const mvcc::View>& view = context().views.get();
    if (query_.count_only && rpc::find(call().metadata(), etcd::kAskDigestKey)) {
      const uint64_t now_us = context().lane.executor().now_us();
      return tell(digest(*view), now_us);
    }
    reach_ = mvcc::reach(*view, query_);
    if (wait_for_memory(sort_cost(query_, reach_), [this] { look(); })) return;
    context().store.count_ranges(1);
    if (takes_long(context(), *view, reach_)) return find_off_loop(view, /*missed=*/false);
    if (reach_ <= kFewKeys || context().lists.begin(*this)) on_turn();
  }

  void on_turn() override {
    const uint64_t now_us = context().lane.executor().now_us();
    const std::shared_ptr<const mvcc::View>& view = context().views.get();
    std::optional<Found> found =
        backend::if_cached([&] { return find(view, query_, reach_, context().header); });
    found ? tell(*std::move(found), now_us) : find_off_loop(view, /*missed=*/true);
  }

  void find_off_loop(const std::shared_ptr<const mvcc::View>& view, bool missed) {
    const auto found = std::make_shared<Found>();
    const auto read = [found, view, bytes = request(), keys = reach_, header = context().header] {
      etcd::RangeQuery query;
      CHECK(etcd::parse_range_request(bytes, query));
      *found = find(view, query, keys, header);
    };
    const auto then = [this, found, now_us = context().lane.executor().now_us()] {
      tell(std::move(*found), now_us);
    };
    if (!missed) return read_in_background(read, then);
    reach_ > kFewKeys ? list_from_disk(read, then) : read_from_disk(read, then);
  }

  void on_read(const PointReads::Outcome& outcome) override {
    if (!outcome.intact) return on_turn();
    // Streaming keeps less of a large value in the queue, but costs REST its Content-Length.
    if (outcome.record.size() > rpc::kPartBytes && client_memory::over_budget()) {
      return on_turn();
    }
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
    if (found.cursor != nullptr) {
      return stream(found.revision,
                    std::make_unique<KvResponse>(std::move(found.cursor), found.bytes));
    }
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
  int64_t reach_ = 0;
  int64_t keys_ = 0;
};

// The same answer in pieces, all of one revision, the header, count and "more" with the last. In
// the order of keys each piece is looked up when the client has room for it; in another order the
// whole is sorted first.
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
    if (cursor_ && !loading_) pump();
  }
  void on_cancel(const Status&) override { abandon(); }

 private:
  static constexpr size_t kFirstPiece = 10;  // keys: soon, so that the client can begin
  static constexpr size_t kLargestPiece = 4096;
  static constexpr size_t kPieceBytes = rpc::kPartWindowBytes;  // what a piece grows to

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
    const std::shared_ptr<const mvcc::View>& view = context_.views.get();
    const Status status = view->check_revision(query_.revision);
    if (!status.ok()) return call_.finish(status);
    header_revision_ = view->revision();
    if (query_.sort_target != 0 && !query_.count_only) return sort(view, *who);
    cursor_.emplace(view, query_);
    pump();
  }

  void sort(const std::shared_ptr<const mvcc::View>& view, const Identity& who) {
    const int64_t keys = mvcc::reach(*view, query_);
    const size_t cost = sort_cost(query_, keys);
    if (memory_ == nullptr && needs_reservation(context_, cost)) {
      auto reservation = context_.limits.sort_budget->reserve(
          requester_of(call_, who), cost, call_.executor(), [this] { begin(); });
      if (!reservation.ok()) return finish(reservation.status());
      memory_ = *std::move(reservation);
      return;
    }
    const auto sorted = std::make_shared<std::optional<mvcc::RangeCursor>>();
    const auto work = [sorted, view, request = request_] {
      etcd::RangeQuery query;
      CHECK(etcd::parse_range_request(request, query));
      const int64_t revision = query.revision > 0 ? query.revision : view->revision();
      *sorted = mvcc::RangeCursor::after(view, query, mvcc::end_of(revision));
    };
    auto then = lifetime_.guard([this, sorted, memory = memory_] {
      cursor_ = std::move(*sorted);
      memory_.reset();
      order_.set(cursor_->held_bytes());
      piece_ = kLargestPiece;
      pump();
    });
    if (takes_long(context_, *view, keys)) {
      return context_.background.run(context_.lane.executor(), work, then);
    }
    backend::runs_from_cache(work) ? then() : read_from_disk(work, then);
  }

  void read_from_disk(std::function<void()> read, std::function<void()> then) {
    loading_ = true;
    context_.disk_lists.run(
        context_.lane.executor(),
        [read = std::move(read), call = lifetime_.observe()] {
          if (!call.expired()) read();
        },
        lifetime_.guard([this, then = std::move(then)] {
          loading_ = false;
          then();
        }));
  }

  void pump() {
    while (!loading_ && call_.can_send()) {
      std::string rows;
      if (!backend::runs_from_cache([&] { cursor_->read_rows(piece_, kPieceBytes, rows); })) {
        read_from_disk(cursor_->take_loader(), [this] { pump(); });
        if (rows.empty()) break;
      }
      if (!cursor_->status().ok()) return finish(client_error(context_, cursor_->status()));
      if (!query_.count_only) context_.store.count_ranges(1);
      if (cursor_->done()) {
        cursor_->append_totals(rows);
        send(context_.header.response(header_revision_, rows));
        return finish(Status());
      }
      send(rows);
      piece_ = std::min(piece_ * 2, kLargestPiece);
    }
    if (!pin_timer_.armed()) pin_timer_.arm(PinLimit::kRefreshMs);
  }

  void check_pin() {
    if (cursor_->refresh(context_.views.get()) && !pin_)
      return pin_timer_.arm(PinLimit::kRefreshMs);
    if (!pin_) pin_ = PinLimit::of_view(context_);
    const Status status = pin_->check();
    status.ok() ? pin_timer_.arm(PinLimit::kCheckMs) : finish(status);
  }

  void send(std::string_view response) {
    std::string message;
    codec::append_bytes_field(message, etcd::fields::RangeStreamResponse::kRangeResponse, response);
    call_.send(message);
  }

  void finish(const Status& status) {
    abandon();
    const bool current =
        caller_revision_ == 0 || caller_revision_ == context_.callers.users().revision();
    call_.finish(current ? status : etcd::errors::kOldAuthRevision.status());
  }
  void abandon() {
    lifetime_.cancel();
    pin_timer_.cancel();
    cursor_.reset();
    memory_.reset();
    if (read_ != 0) context_.lane.cancel_read(std::exchange(read_, 0));
  }

  rpc::ServerCall& call_;
  Context& context_;
  std::string request_;
  etcd::RangeQuery query_;  // views into request_
  uint64_t read_ = 0;
  uint64_t caller_revision_ = 0;
  std::shared_ptr<rpc::MemoryBudget::Reservation> memory_;  // for sorting
  std::optional<mvcc::RangeCursor> cursor_;
  bool loading_ = false;
  env::Lifetime lifetime_;
  int64_t header_revision_ = 0;
  size_t piece_ = kFirstPiece;
  client_memory::Hold order_;
  std::optional<PinLimit> pin_;  // once its revision is compacted
  env::Timer pin_timer_{call_.executor(), [this] { check_pin(); }};
};

}  // namespace

void add_kv_reads(rpc::Server& server, Context& context) {
  add_method<Range>(server, context, kReadKvService, "Range");
  add_method<RangeStream>(server, context, kReadKvService, "RangeStream",
                          rpc::MethodKind::kServerStream);
}

}  // namespace gatehouse::api
