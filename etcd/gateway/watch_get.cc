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
#include "common/codec/base64.h"
#include "common/web/parameters.h"
#include "etcd/gateway/browser.h"
#include "etcd/gateway/exchange.h"
#include "etcd/gateway/subrequest.h"
#include "etcd/transcode/envelope.h"
#include "etcd/watch_progress.h"

namespace gatehouse::gateway {

namespace {

constexpr std::string_view kEventStream = "text/event-stream";
// A comment that often: proxies on the way close what is silent for a minute.
constexpr uint64_t kHeartbeatMs = 15'000;
// The shortest timeout of a poll that may have a backlog. etcd reads history every 100 ms.
constexpr uint64_t kBacklogMs = 250;
// How long a poll that has timed out waits for its resume point.
constexpr uint64_t kProgressWaitMs = 1000;
constexpr std::string_view kAheadLine =
    R"({"result":{"canceled":true,"cancel_reason":"Last-Event-ID is ahead of the )"
    R"(cluster, which may have been restored; read the keys again"}})";

struct Asked {
  std::string key;
  std::string range_end;
  int64_t start_revision = 0;
  int64_t seen_revision = 0;  // one that the cluster had reached, according to the client
  bool prev_kv = false;
  bool progress_notify = false;
  std::optional<uint64_t> timeout_ms;
  transcode::BytesAs form = transcode::BytesAs::kBase64;  // of the answer
};

Result<Asked> read_query(std::string_view query) {
  Asked asked;
  const Result<transcode::BytesAs> form = form_of(query);
  if (!form.ok()) return form.status();
  asked.form = *form;
  bool prefix = false;
  const std::map<std::string_view, bool*> flags{{"prefix", &prefix},
                                                {"prev_kv", &asked.prev_kv},
                                                {"progress_notify", &asked.progress_notify}};
  std::set<std::string_view> seen;
  for (const auto& [name, value] : web::query_pairs(query)) {
    if (!seen.insert(name).second) continue;  // of several the first counts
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

std::string body_for(const Asked& asked) {
  const auto bytes = [&](std::string_view field) {
    const std::string base64 = '"' + codec::base64_encode(field) + '"';
    return asked.form == transcode::BytesAs::kText ? "{\"base64\":" + base64 + "}" : base64;
  };
  std::string json = "{\"create_request\":{\"key\":" + bytes(asked.key);
  if (!asked.range_end.empty()) json += ",\"range_end\":" + bytes(asked.range_end);
  json += ",\"start_revision\":\"" + std::to_string(asked.start_revision) + '"';
  if (asked.prev_kv) json += ",\"prev_kv\":true";
  if (asked.progress_notify) json += ",\"progress_notify\":true";
  return json + "}}";
}

// ---- What a line says. Within keys and values there is a backslash before each quote, so names in
// quotes are the gateway's own.

bool has(std::string_view line, std::string_view what) {
  return line.find(what) != std::string_view::npos;
}

std::string_view text_after(std::string_view line, std::string_view name) {
  const size_t at = line.find(name);
  if (at == std::string_view::npos) return {};
  const std::string_view rest = line.substr(at + name.size());
  return rest.substr(0, rest.find('"'));
}

int64_t number_after(std::string_view line, std::string_view name) {
  return ascii::parse_integer<int64_t>(text_after(line, name)).value_or(0);
}

bool is_result(std::string_view line) { return line.starts_with("{\"result\""); }
bool is_created(std::string_view line) { return has(line, "\"created\":true"); }
bool is_canceled(std::string_view line) { return has(line, "\"canceled\":true"); }
bool has_events(std::string_view line) { return has(line, "\"events\":["); }

int64_t header_revision(std::string_view line) { return number_after(line, "\"revision\":\""); }

// All is told up to here. History comes in parts, under a header of the present: there the last
// event says it. 0: nothing new is.
int64_t told_up_to(std::string_view line) {
  if (is_created(line) || is_canceled(line)) return 0;
  const size_t last = line.rfind("\"kv\":{");
  if (last == std::string_view::npos) return header_revision(line);
  return number_after(line.substr(last), "\"mod_revision\":\"");
}

// Whether the start of a line shows that all its events have the revision of its header.
bool has_one_revision(std::string_view start) {
  constexpr size_t kSearchedBytes = size_t{64} * 1024;
  start = start.substr(0, start.rfind(',', kSearchedBytes));  // not within a number
  return has_events(start) && number_after(start, "\"mod_revision\":\"") == header_revision(start);
}

// ----

class WatchGet final : public http::StreamHandler, private http::ServerStream {
 public:
  using Start = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

  WatchGet(http::ServerStream& stream, env::Executor& executor, const web::Cors& cors,
           const Asked& asked, bool polls, Start start)
      : stream_(stream),
        cors_(cors),
        request_(post_for(stream.request())),
        polls_(polls),
        progress_notify_(asked.progress_notify),
        start_(std::move(start)),
        key_(asked.key),
        seen_revision_(asked.seen_revision),
        next_revision_(asked.start_revision),
        timer_(executor, [this] { on_timer(); }) {
    request_.path = std::string(web::path_of(request_));
    if (asked.form == transcode::BytesAs::kText) request_.path += "?encoding=text";
    if (!polls_) {
      timer_.arm(kHeartbeatMs);
    } else if (asked.timeout_ms) {
      timer_.arm(*asked.timeout_ms);
      if (next_revision_ > 0) grace_ms_ = kBacklogMs - std::min(kBacklogMs, *asked.timeout_ms);
    }
    handler_ = start_(*this);
    handler_->on_body(body_for(asked));  // the body stays open for progress requests
  }

  // A GET has no body worth reading.
  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_writable() override {
    if (!ended_) handler_->on_writable();
  }
  bool waits_for_others() const override { return true; }
  void on_abort(const http::Abort& abort) override {
    stop_waiting();
    if (!std::exchange(ended_, true)) handler_->on_abort(abort);
  }

 private:
  void on_timer() {
    if (ended_) return;
    if (grace_ms_ > 0) {
      overdue_ = true;
      return timer_.arm(std::exchange(grace_ms_, 0));
    }
    if (polls_) return time_out();
    if (head_sent_ && !relaying_) stream_.send_body(":\n\n");
    timer_.arm(kHeartbeatMs);
    if (!created_ || ended_) return;
    if (reliable_progress_) return request_progress();
    if (!status_) ask_status();
  }

  void time_out() {
    if (!created_ || status_) return end_poll(204, {});
    overdue_ = false;
    timer_.arm(kProgressWaitMs);
    ask_status();
  }

  // The status shows whether a progress request will be answered, and whether to trust the answer.
  void ask_status() {
    status_ = std::make_unique<Subrequest>(
        stream_, start_, "/v3/maintenance/status", "{}", [this](std::string_view status) {
          reliable_progress_ = etcd::has_reliable_progress(text_after(status, "\"version\":\""));
          if (reliable_progress_ && header_revision(status) > next_revision_) {
            request_progress();
          } else if (polls_) {
            end_poll(204, {});
          }
        });
  }

  void request_progress() { handler_->on_body(R"({"progress_request":{}})"); }

  void on_requested_progress() {
    if (polls_) return end_poll(204, {});
    send_id();
  }

  // An EventSource stores an ID without data, but dispatches no event.
  void send_id() { stream_.send_body("id: " + std::to_string(next_revision_ - 1) + "\n\n"); }

  // A response header cannot show that an ID is ahead of the cluster, because its member or mirror
  // may lag. A linearizable read can.
  void cancel_if_ahead() {
    const std::string range = R"({"count_only":true,"key":")" + codec::base64_encode(key_) +
                              R"(","revision":")" + std::to_string(seen_revision_) + "\"}";
    probe_ = std::make_unique<Subrequest>(
        stream_, start_, "/v3/kv/range", range, [this](std::string_view response) {
          if (!has(response, "required revision is a future revision")) return;
          ahead_ = true;
          if (!relaying_) on_line(kAheadLine);
        });
  }

  // ---- http::ServerStream, for the request within

  const http::RequestHead& request() const override { return request_; }
  const env::PeerInfo& peer() const override { return stream_.peer(); }
  // With HTTP/2, a refusal would wait for the end of the body.
  int http_major() const override { return 1; }
  size_t unsent() const override { return stream_.unsent(); }
  void consumed(size_t) override {}  // what it read was ours

  void send_head(int status, const http::Headers& headers) override {
    // An EventSource never reconnects after a status other than 200, so one that resumes during an
    // outage gets the error as an event.
    const bool retries = !polls_ && (status >= 500 || status == 429) &&
                         stream_.request().headers.get("last-event-id").has_value();
    if (status != 200 && !retries) {  // refused before it began: passed on as it is
      refused_ = true;
      stream_.send_head(status, headers);
    } else if (!polls_) {
      http::Headers own;
      cors_.add_to(own, stream_.request());
      own.add("content-type", kEventStream);
      own.add("cache-control", "no-cache");
      add_unbuffered(own);
      stream_.send_head(200, own);
      head_sent_ = true;
    }
  }

  void send_body(std::string_view bytes) override {
    if (refused_) return stream_.send_body(bytes);
    for (size_t end; !ended_ && (end = bytes.find('\n')) != std::string_view::npos;
         bytes.remove_prefix(end + 1)) {
      if (relaying_) {
        end_relay(bytes.substr(0, end + 1));
        continue;
      }
      line_.append(bytes.substr(0, end));
      on_line(line_);
      recycle_buffer(line_);
    }
    if (relaying_) return stream_.send_body(bytes);
    if (!ended_ && !bytes.empty()) on_incomplete_line(bytes);
    line_memory_.set(line_.size());
  }

  // The resume point precedes a line, so the line is collected until that is known.
  void on_incomplete_line(std::string_view bytes) {
    line_.append(bytes);
    if (has_one_revision(line_)) {
      begin_relay();
    } else if (client_memory::has_room(2 * line_.size())) {  // it is copied twice
      return;
    } else {
      std::string error;
      transcode::append_error_line(client_memory::cancellation(), error);
      error.pop_back();
      on_line(error);
    }
    free_buffer(line_);
  }

  void begin_relay() {
    relaying_ = true;
    next_revision_ = header_revision(line_) + 1;
    if (polls_) {
      stop_waiting();
      http::Headers headers;
      cors_.add_to(headers, stream_.request());
      headers.add("content-type", "application/json");
      add_next_revision(headers);
      stream_.send_head(200, headers);
    } else {
      stream_.send_body("id: " + std::to_string(next_revision_ - 1) + "\ndata: ");
    }
    stream_.send_body(line_);
  }

  void end_relay(std::string_view rest) {
    relaying_ = false;
    stream_.send_body(rest);
    if (polls_) {
      stream_.send_end();
      return leave();
    }
    stream_.send_body("\n");
    if (ahead_) on_line(kAheadLine);
  }

  void send_end(const http::Headers& trailers) override {
    if (std::exchange(ended_, true)) return;
    stop_waiting();
    if (polls_ && !refused_) return answer(204, {});  // a stream without an end has ended
    stream_.send_end(trailers);
  }

  void abort(http::ErrorCode code) override {
    ended_ = true;
    stop_waiting();
    stream_.abort(code);
  }

  void on_line(std::string_view line) {
    if (line.empty()) return;
    const int64_t told = told_up_to(line);
    const bool created = is_created(line) && !is_canceled(line);
    if (created) {
      created_ = true;
      // With a start revision, the events up to the header's revision are still to come.
      if (next_revision_ <= 0) next_revision_ = header_revision(line) + 1;
    } else if (told > 0) {
      next_revision_ = std::max(next_revision_, told + 1);
    }
    const bool last = !is_result(line) || is_canceled(line);
    if (!last && has(line, R"("watch_id":"-1")")) return on_requested_progress();
    if (polls_) {
      if (last || has_events(line)) return end_poll(200, line);
      if (next_revision_ <= header_revision(line)) return;
      grace_ms_ = 0;
      if (overdue_) time_out();
      return;
    }
    // A stopping server sends progress to every watcher.
    if (!last && !created && !progress_notify_ && !has_events(line)) return send_id();
    std::string event;
    if ((created || told > 0) && !last) event = "id: " + std::to_string(next_revision_ - 1) + "\n";
    if (last) event += is_result(line) ? "event: canceled\n" : "event: error\n";
    event.append("data: ").append(line).append("\n\n");
    stream_.send_body(event);
    if (last) return leave();
    if (created && !ended_ && !probe_ && seen_revision_ > header_revision(line)) {
      cancel_if_ahead();
    }
  }

  void stop_waiting() {
    timer_.cancel();
    http::Abort why;
    why.status = unavailable("the watch has ended");
    if (probe_) probe_->cancel(why);
    if (status_) status_->cancel(why);
  }

  void end_poll(int status, std::string_view line) {
    answer(status, line);
    leave();
  }

  void answer(int status, std::string_view line) {
    web::Answer answer;
    answer.status = status;
    if (line.empty()) answer.content_type = "";
    if (!line.empty()) answer.body.append(line).append("\n");
    add_next_revision(answer.headers);
    web::send(stream_, answer, cors_);
  }

  void add_next_revision(http::Headers& headers) const {
    if (next_revision_ <= 0) return;
    headers.add("x-gatehouse-next-revision", std::to_string(next_revision_));
    headers.add("access-control-expose-headers", "x-gatehouse-next-revision");
  }

  // The watch has told what it had to tell.
  void leave() {
    ended_ = true;
    stop_waiting();
    if (!polls_) stream_.send_end();  // a poll's answer is whole
    http::Abort abort;
    abort.status = unavailable("the watch has ended");
    handler_->on_abort(abort);
  }

  http::ServerStream& stream_;
  const web::Cors& cors_;
  http::RequestHead request_;
  const bool polls_;
  const bool progress_notify_;
  const Start start_;
  const std::string key_;
  const int64_t seen_revision_;
  std::unique_ptr<Subrequest> probe_;
  std::unique_ptr<Subrequest> status_;
  bool created_ = false;
  bool reliable_progress_ = false;
  uint64_t grace_ms_ = 0;  // added to the timeout while there may be a backlog
  bool overdue_ = false;
  int64_t next_revision_;
  std::unique_ptr<http::StreamHandler> handler_;
  std::string line_;  // of the answer, without its end
  client_memory::Hold line_memory_;
  bool relaying_ = false;  // the current line is passed on as it arrives
  bool ahead_ = false;     // see cancel_if_ahead()
  bool head_sent_ = false;
  bool refused_ = false;
  bool ended_ = false;
  env::Timer timer_;
};

}  // namespace

bool asks_to_watch(const http::RequestHead& head) {
  const std::string_view query = web::query_of(head);
  return head.method == "GET" && web::path_of(head).ends_with("/watch") &&
         (web::query_has(query, "key") || web::query_has(query, "prefix"));
}

std::unique_ptr<http::StreamHandler> start_watch_get(
    http::ServerStream& stream, env::Executor& executor, const web::Cors& cors,
    const std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>& start) {
  const http::RequestHead& head = stream.request();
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
    return web::answer_now(stream, answer, cors);
  }
  const bool polls =
      head.headers.get("accept").value_or("").find(kEventStream) == std::string_view::npos;
  return std::make_unique<WatchGet>(stream, executor, cors, *asked, polls, start);
}

}  // namespace gatehouse::gateway
