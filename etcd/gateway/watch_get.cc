#include "etcd/gateway/watch_get.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/buffers.h"
#include "common/base/client_memory.h"
#include "common/base/duration.h"
#include "common/base/prefix.h"
#include "common/base/result.h"
#include "common/web/parameters.h"
#include "etcd/client/call.h"
#include "etcd/client/requests.h"
#include "etcd/client/watch_reader.h"
#include "etcd/errors.h"
#include "etcd/gateway/result_lines.h"
#include "etcd/transcode/envelope.h"
#include "etcd/watch_messages.h"
#include "etcd/watch_progress.h"

namespace gatehouse::gateway {

namespace {

constexpr std::string_view kEventStream = "text/event-stream";
// Intermediaries close a stream that is silent for a minute.
constexpr uint64_t kHeartbeatMs = 15'000;
// The shortest timeout of a poll that may have a backlog. etcd reads history every 100 ms.
constexpr uint64_t kBacklogMs = 250;
// How long a poll that has timed out waits for its resume point.
constexpr uint64_t kProgressWaitMs = 1000;
constexpr std::string_view kAheadLine =
    R"({"result":{"canceled":true,"cancel_reason":"Last-Event-ID is ahead of the )"
    R"(cluster, which may have been restored; read the keys again"}})"
    "\n";

struct Asked {
  std::string key;
  std::string range_end;
  int64_t start_revision = 0;
  int64_t seen_revision = 0;  // one that the cluster had reached, according to the client
  bool prev_kv = false;
  bool progress_notify = false;
  std::optional<uint64_t> timeout_ms;
};

Result<Asked> read_query(std::string_view query) {
  Asked asked;
  bool prefix = false;
  const std::map<std::string_view, bool*> flags{{"prefix", &prefix},
                                                {"prev_kv", &asked.prev_kv},
                                                {"progress_notify", &asked.progress_notify}};
  std::set<std::string_view> seen;
  for (const auto& [name, value] : web::query_pairs(query)) {
    if (!name.empty() && !seen.insert(name).second)
      return invalid_argument(std::string(name) + ": repeated parameter");
    if (name == "key") {
      asked.key = value;
    } else if (name == "range_end") {
      asked.range_end = value;
    } else if (const auto flag = flags.find(name); flag != flags.end()) {
      const Result<bool> on = web::parse_flag(name, value);
      if (!on.ok()) return on.status();
      *flag->second = *on;
    } else if (name == "start_revision") {
      const std::optional<int64_t> revision = ascii::parse_integer<int64_t>(value);
      if (!revision) return invalid_argument("start_revision=" + value + ": not a number");
      asked.start_revision = *revision;
    } else if (name == "timeout") {
      const Result<std::chrono::nanoseconds> timeout = parse_duration(value);
      if (!timeout.ok() || timeout->count() <= 0) {
        return invalid_argument("timeout=" + value + ": not a duration such as 30s");
      }
      asked.timeout_ms = static_cast<uint64_t>(
          std::chrono::ceil<std::chrono::milliseconds>(*timeout).count());
    } else if (!name.empty() && name != "encoding") {
      return invalid_argument(std::string(name) + ": unknown; there are key, range_end, prefix, "
                              "start_revision, prev_kv, progress_notify, timeout, encoding");
    }
  }
  if (prefix && !asked.range_end.empty()) {
    return invalid_argument("prefix and range_end exclude each other");
  }
  if (prefix) asked.range_end = prefix_end(asked.key);
  // As etcd's clients: no key at all is the first there can be.
  if (asked.key.empty()) asked.key = std::string(1, '\0');
  return asked;
}

class WatchGet final : public http::StreamHandler, private rpc::ClientHandler {
 public:
  WatchGet(Context context, rpc::CallTarget& cluster, Asked asked, bool polls)
      : context_(std::move(context)), cluster_(cluster), asked_(std::move(asked)), polls_(polls) {
    context_.info.in_flight.add();
    if (!polls_) {
      timer_.arm(kHeartbeatMs);
    } else if (asked_.timeout_ms) {
      timer_.arm(*asked_.timeout_ms);
      if (next_revision_ > 0) grace_ms_ = kBacklogMs - std::min(kBacklogMs, *asked_.timeout_ms);
    }
    watch_ = cluster_.start(client::kWatch.path, context_.options, *this);
    watch_->send(client::encode_watch({asked_.key, asked_.range_end},
                                      {.start_revision = asked_.start_revision,
                                       .prev_kv = asked_.prev_kv,
                                       .progress_notify = asked_.progress_notify}));
  }
  ~WatchGet() override { context_.info.in_flight.sub(); }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_writable() override {
    if (std::exchange(paused_, false) && watch_) watch_->want_message();
  }
  bool waits_for_others() const override { return true; }
  void on_abort(const http::Abort&) override { stop(); }

 private:
  // ---- While the watch is idle

  void on_timer() {
    if (grace_ms_ > 0) {
      overdue_ = true;
      return timer_.arm(std::exchange(grace_ms_, 0));
    }
    if (polls_) return time_out();
    timer_.arm(kHeartbeatMs);
    if (begun_ && !relaying_) stream_.send_body(":\n\n");
    if (!created_ || !watch_) return;
    if (reliable_progress_) return watch_->send(etcd::encode_progress());
    if (!status_) ask_status();
  }

  void time_out() {
    if (!created_ || status_) return end_poll({});
    overdue_ = false;
    timer_.arm(kProgressWaitMs);
    ask_status();
  }

  // The status shows whether a progress request will be answered, and whether to trust the answer.
  void ask_status() {
    status_ =
        client::call(cluster_, client::kStatus, context_.options, {},
                     [this](const rpc::CallResult&, const auto& status) {
                       reliable_progress_ = etcd::has_reliable_progress(status.version());
                       if (reliable_progress_ && status.header().revision() > next_revision_) {
                         watch_->send(etcd::encode_progress());
                       } else if (polls_) {
                         end_poll({});
                       }
                     });
  }

  // A response header cannot show that an ID is ahead of the cluster, because its member or mirror
  // may lag. A linearizable read can.
  void cancel_if_ahead() {
    etcdserverpb::RangeRequest request;
    request.set_key(asked_.key);
    request.set_revision(asked_.seen_revision);
    request.set_count_only(true);
    probe_ = client::call(cluster_, client::kRange, context_.options, request,
                          [this](const rpc::CallResult& result, const auto&) {
                            ahead_ = etcd::errors::kFutureRevision.matches(result.status);
                            if (ahead_ && !relaying_) end_with("canceled", kAheadLine);
                          });
  }

  // ---- rpc::ClientHandler

  bool accepts_parts() const override { return true; }
  void on_message(std::string_view message) override { on_part(message, 0); }
  void on_part(std::string_view bytes, size_t remaining) override {
    const bool whole = !reader_ && remaining == 0;
    if (!reader_) reader_ = std::make_unique<client::WatchReader>(bytes.size() + remaining);
    const Status status = reader_->feed(bytes) ? lines_.append(bytes, remaining, line_)
                                               : internal_error("malformed response");
    if (!status.ok()) return finish(status);
    begin(200);
    if (relaying_) {
      relay(/*last=*/remaining == 0);
    } else if (remaining > 0) {
      on_incomplete_line(reader_->summary());
    } else {
      on_line(reader_->summary());
      recycle_buffer(line_);
    }
    if (remaining == 0) reader_.reset();
    line_memory_.set(line_.size());
    if (!watch_) return;
    paused_ =
        stream_.unsent() > (whole ? ResultLines::kMaxUnsentBytes : http::ServerStream::kLowWater);
    if (!paused_) watch_->want_message();
  }
  void on_finish(const rpc::CallResult& result) override { finish(Status(result.status)); }

  void finish(const Status& status) {
    stop();
    // Within a line, only a broken transfer can report a failure.
    if (lines_.within_line()) return stream_.abort(http::ErrorCode::kInternalError);
    if (!status.ok()) return fail(status);
    begin(200);
    polls_ ? end_poll({}) : stream_.send_end();
  }

  // ---- The response

  void begin(int counted_status) {
    if (std::exchange(begun_, true)) return;
    context_.info.count(counted_status);
    if (polls_) return;
    http::Headers headers;
    context_.cors.add_to(headers, stream_.request());
    headers.add("content-type", kEventStream);
    headers.add("cache-control", "no-cache");
    add_unbuffered(headers);
    stream_.send_head(200, headers);
  }

  void fail(const Status& status) {
    std::string line;
    transcode::append_error_line(status, line);
    const int code = transcode::http_status(status.code());
    // An EventSource never reconnects after a status other than 200, so one that resumes during an
    // outage gets the error as an event.
    const bool retries = !polls_ && (code >= 500 || code == 429) &&
                         stream_.request().headers.get("last-event-id").has_value();
    if (begun_ || retries) {
      begin(code);
      return end_with("error", line);
    }
    context_.info.count(code);
    web::send(stream_, error_answer(status, std::move(line)), context_.cors);
  }

  void on_line(const client::WatchSummary& response) {
    if (response.canceled) return end_with("canceled", line_);
    const int64_t revision = response.header.revision;
    if (response.created) {
      created_ = true;
      // With a start revision, the events up to the header's revision are still to come.
      if (next_revision_ <= 0) next_revision_ = revision + 1;
    } else {
      // etcd sends a backlog in several responses, each with the current revision in its header.
      const int64_t covered = response.events > 0 ? response.last_revision : revision;
      next_revision_ = std::max(next_revision_, covered + 1);
    }
    if (polls_) {
      if (response.is_stream_progress()) return end_poll({});
      if (response.events > 0) return end_poll(line_);
      if (next_revision_ <= revision) return;
      grace_ms_ = 0;
      if (overdue_) time_out();
      return;
    }
    // An EventSource stores an ID without data, but dispatches no event.
    const bool wanted = response.created || response.events > 0 ||
                        (asked_.progress_notify && !response.is_stream_progress());
    stream_.send_body(wanted ? id_line().append("data: ").append(line_).append("\n")
                             : id_line().append("\n"));
    if (response.created && watch_ && !probe_ && asked_.seen_revision > revision) cancel_if_ahead();
  }

  // The resume point precedes a line, so the line is collected until that is known.
  void on_incomplete_line(const client::WatchSummary& response) {
    if (response.first_revision != 0 && response.first_revision == response.header.revision) {
      next_revision_ = response.header.revision + 1;
      begin_relay();
    } else if (client_memory::has_room(2 * line_.size())) {  // it is copied twice
      return;
    } else {
      fail(client_memory::cancellation());
    }
    free_buffer(line_);
  }

  void begin_relay() {
    relaying_ = true;
    if (polls_) {
      stop_waiting();
      http::Headers headers;
      context_.cors.add_to(headers, stream_.request());
      headers.add("content-type", "application/json");
      add_next_revision(headers);
      stream_.send_head(200, headers);
    } else {
      stream_.send_body(id_line() + "data: ");
    }
    stream_.send_body(line_);
  }

  void relay(bool last) {
    stream_.send_body(std::exchange(line_, {}));
    if (!last) return;
    relaying_ = false;
    if (polls_) {
      stop();
      return stream_.send_end();
    }
    stream_.send_body("\n");
    if (ahead_) end_with("canceled", kAheadLine);
  }

  std::string id_line() const { return "id: " + std::to_string(next_revision_ - 1) + '\n'; }

  void add_next_revision(http::Headers& headers) const {
    if (next_revision_ <= 0) return;
    headers.add("x-gatehouse-next-revision", std::to_string(next_revision_));
    headers.add("access-control-expose-headers", "x-gatehouse-next-revision");
  }

  void end_with(const std::string& event, std::string_view line) {
    if (polls_) return end_poll(line);
    stop();
    stream_.send_body(("event: " + event + "\ndata: ").append(line).append("\n"));
    stream_.send_end();
  }

  void end_poll(std::string_view line) {
    stop();
    web::Answer answer{.status = line.empty() ? 204 : 200, .body = std::string(line)};
    if (line.empty()) answer.content_type = "";
    add_next_revision(answer.headers);
    web::send(stream_, answer, context_.cors);
  }

  void stop_waiting() {
    timer_.cancel();
    probe_.reset();
    status_.reset();
  }

  void stop() {
    stop_waiting();
    watch_.reset();
  }

  const Context context_;
  http::ServerStream& stream_ = context_.stream;
  rpc::CallTarget& cluster_;
  const Asked asked_;
  const bool polls_;
  std::unique_ptr<rpc::ClientCall> watch_;  // null once the response has ended
  std::unique_ptr<rpc::ClientCall> probe_;
  std::unique_ptr<rpc::ClientCall> status_;
  bool begun_ = false;  // the request is counted, and an event stream has its head
  bool created_ = false;
  bool reliable_progress_ = false;
  uint64_t grace_ms_ = 0;  // added to the timeout while there may be a backlog
  bool overdue_ = false;
  int64_t next_revision_ = asked_.start_revision;
  std::unique_ptr<client::WatchReader> reader_;  // of the current response
  ResultLines lines_{context_};
  std::string line_;  // what has not been sent of that response
  client_memory::Hold line_memory_;
  bool relaying_ = false;  // the current line is passed on as it arrives
  bool ahead_ = false;     // see cancel_if_ahead()
  bool paused_ = false;    // until the client has read more
  env::Timer timer_{context_.executor, [this] { on_timer(); }};
};

}  // namespace

bool asks_to_watch(const http::RequestHead& head) {
  const std::string_view query = web::query_of(head);
  return head.method == "GET" && web::path_of(head).ends_with("/watch") &&
         (web::query_has(query, "key") || web::query_has(query, "prefix"));
}

std::unique_ptr<http::StreamHandler> start_watch_get(Context context, rpc::CallTarget& cluster) {
  const http::RequestHead& head = context.stream.request();
  Result<Asked> asked = read_query(web::query_of(head));
  const std::string last_id(head.headers.get("last-event-id").value_or(""));
  if (asked.ok() && !last_id.empty()) {
    const std::optional<int64_t> revision = ascii::parse_integer<int64_t>(last_id);
    if (!revision || *revision < 0 || *revision == INT64_MAX) {
      asked = invalid_argument("Last-Event-ID: " + last_id + ": not a revision");
    } else {
      // An ID below start_revision only repeats that parameter, which may be in the future.
      if (*revision >= asked->start_revision) asked->seen_revision = *revision;
      asked->start_revision = *revision + 1;
    }
  }
  if (!asked.ok()) {
    web::Answer answer;
    answer.status = transcode::http_status(asked.status().code());
    answer.body = transcode::error_body(asked.status());
    return web::answer_now(context.stream, answer, context.cors);
  }
  const bool polls =
      head.headers.get("accept").value_or("").find(kEventStream) == std::string_view::npos;
  return std::make_unique<WatchGet>(std::move(context), cluster, *std::move(asked), polls);
}

}  // namespace gatehouse::gateway
