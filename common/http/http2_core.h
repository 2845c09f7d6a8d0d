// The connection of an HTTP/2 session, server or client: nghttp2 between bytes and streams, flood
// budgets, keepalive, GOAWAY and the end of it all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/http/bulk_pacer.h"
#include "common/http/connection_window.h"
#include "common/http/exchange.h"
#include "common/http/flood_guard.h"
#include "common/http/http2.h"
#include "common/http/http2_stream.h"
#include "common/http/link_gauge.h"
#include "common/http/nghttp2_api.h"

namespace gatehouse::http {

class Http2Core {
 public:
  Http2Core(const Http2Core&) = delete;
  Http2Core& operator=(const Http2Core&) = delete;

 protected:
  enum class Side : uint8_t { kServer, kClient };

  // What server and client options have in common.
  struct Options {
    Side side;
    uint32_t stream_window_bytes;
    uint32_t connection_window_bytes;
    uint32_t max_frame_size;
    size_t max_header_list_bytes;
    uint32_t max_continuations;
    uint32_t max_queued_acks;
    uint32_t max_concurrent_streams;  // of the peer; of ours until its SETTINGS came, for a client
    FloodBudgets floods;
    uint64_t min_ping_interval_ms;
    bool permit_pings_without_stream;
  };

  Http2Core(SessionHost& host, const Options& options);
  virtual ~Http2Core();

  // ---- Session and Http2Liveness, for the sessions to pass on

  void feed_bytes(std::string_view bytes);
  void take_bytes(std::string& out, size_t budget);
  bool rest_on_bulk(size_t bytes);  // put_off_bulk
  void end_by(const Status& why);  // connection_lost
  void peer_ended();
  void start_drain();
  void start_keepalive_ping();
  bool keepalive_unanswered() const { return keepalive_unanswered_; }
  bool peer_refused_pings() const { return peer_refused_pings_; }
  uint64_t quiet_ms() const { return host_.now_ms() - last_received_ms_; }
  const LinkGauge& link() const { return link_; }
  size_t stream_count() const { return active_.size(); }

  // ---- for the sessions

  virtual std::unique_ptr<Http2Stream> make_stream() = 0;
  // A stream of the pool or a new one, active from now on.
  Http2Stream& activate(int32_t id);
  void release(Http2Stream& stream);
  // A client may open a stream now; it will never again.
  bool may_open() const;
  bool takes_no_more() const;
  nghttp2_session* session() const { return session_.get(); }
  const std::vector<std::unique_ptr<Http2Stream>>& streams() const { return active_; }

  bool finished_ = false;
  Status why_;

 private:
  friend class Http2Stream;
  friend class Http2ServerStream;
  friend class Http2ClientStream;
  friend const nghttp2_session_callbacks* http2_callbacks();
  struct Callbacks;
  static nghttp2_session_callbacks* callbacks();

  // Streams kept for reuse; what a spike made beyond it is freed.
  static constexpr size_t kMaxIdleStreams = 64;
  // A stream that held header blocks larger than this is not kept: an idle connection would else
  // hold the memory of what was once sent to it.
  static constexpr size_t kBulkyFieldBytes = 4096;
  // Frames that wait because the peer asks (for RST_STREAM, acknowledgements, responses) and does
  // not read: this many and 4 for each stream end the connection before they fill the memory.
  static constexpr size_t kMaxQueuedFrames = 20000;

  // ---- for streams

  // The stream has something to submit.
  void enqueue(Http2Stream& stream);
  std::vector<nghttp2_nv>& fields_scratch() {
    fields_.clear();
    return fields_;
  }
  // What streams gave back is worth telling nghttp2, which updates the window by halves.
  bool window_update_due() const {
    return connection_consumed_ >= options_.connection_window_bytes / 8;
  }
  // True if the stream's large body has to wait, for the pacer or for small bodies. resume_held()
  // continues it.
  bool hold_large_body(Http2Stream& stream);
  // Out of memory is the one way a submit can fail.
  void check_submitted(int result);

  // ---- for nghttp2's callbacks

  Http2Stream* find(int32_t id);
  void on_begin_headers(const nghttp2_frame& frame);
  int on_field(const nghttp2_frame& frame, std::string_view name, std::string_view value);
  void on_frame_received(const nghttp2_frame& frame);
  void on_invalid_frame(const nghttp2_frame& frame) const;
  void on_data(int32_t id, std::string_view bytes);
  void on_frame_sent(const nghttp2_frame& frame);
  void on_request_sent(int32_t id);
  void on_frame_not_sent(const nghttp2_frame& frame, int error);
  void on_data_sent(Http2Stream& stream, const uint8_t* frame_header, size_t bytes);
  void on_stream_close(int32_t id, ErrorCode code);
  void on_ping_received(const nghttp2_ping& ping);
  void on_goaway_received(const nghttp2_goaway& goaway);

  // ---- pacing

  void pace(size_t sent_bytes);
  bool large_bodies_wait() const { return small_bodies_first_ || pacer_.full(); }
  bool can_resume_held() const { return !held_.empty() && !large_bodies_wait(); }
  void resume_held();

  // ---- receive windows

  // A server renews the connection's window as its handlers consume the bytes. A client does so as
  // they arrive, because a proxy has a paused stream for each of its slow clients.
  void count_received(size_t bytes);
  void count_consumed(size_t bytes) {
    if (options_.side == Side::kServer) connection_consumed_ += bytes;
  }
  void update_window(Http2Stream& stream);
  // Does nothing if the stream's window is that wide already.
  void widen_window(const Http2Stream& stream, size_t bytes);
  void widen_request_windows();
  void widen_response_window(Http2Stream& stream);

  // ---- the end

  void charge(const char* spent);
  // Like charge(), but the open streams may finish.
  void refuse_new_streams(const char* spent);
  // Records that the peer's behavior ends the connection.
  void blame_peer(ErrorCode code, std::string_view text);
  // Ends the connection because of the peer: GOAWAY with the text is the last that is sent.
  void reject(ErrorCode code, std::string_view text);
  void after_library_error(int error);
  void flush_queued();
  void settle();
  void finish(Status why);
  Abort abort_for(const Http2Stream& stream, ErrorCode code) const;
  std::string_view peer_name() const {
    return options_.side == Side::kServer ? "client" : "server";
  }
  void wake();

  SessionHost& host_;
  const Options options_;
  ng::SessionPtr session_;
  FloodGuard floods_;
  BulkPacer pacer_;
  LinkGauge link_;
  ConnectionWindow client_window_{options_.connection_window_bytes};
  std::list<int32_t> held_;  // streams whose large bodies wait, in the order in which they resume
  // A client has a small body to send. nghttp2 would first complete those of all older requests.
  bool small_bodies_first_ = false;
  bool wide_request_windows_ = false;

  std::vector<std::unique_ptr<Http2Stream>> active_;
  std::vector<std::unique_ptr<Http2Stream>> idle_;
  std::vector<Http2Stream*> queued_;  // null where a queued stream closed
  std::vector<nghttp2_nv> fields_;
  Http2Stream* recent_ =
      nullptr;  // of the last callback: most that come in a row are of one stream

  size_t connection_consumed_ = 0;  // given back by streams, not yet told to nghttp2
  int32_t last_sent_id_ = 0;        // of the HEADERS that left
  uint64_t last_received_ms_;
  uint64_t output_bytes_ = 0;     // taken so far; during take_bytes, the offset of *out_
  uint64_t data_end_offset_ = 0;  // of the last DATA frame in the output
  const uint64_t created_ms_ = last_received_ms_;
  std::string* out_ = nullptr;  // during take_bytes
  size_t budget_ = 0;
  bool inside_ = false;  // in feed_bytes or take_bytes: the driver is with us already
  bool awake_ = false;   // told the host, which has not taken output since

  bool keepalive_unanswered_ = false;
  bool peer_refused_pings_ = false;
  bool draining_ = false;
  bool drain_answered_ = false;
  bool goaway_submitted_ = false;
  bool rejected_ = false;
  std::string goodbye_;      // a last GOAWAY, past nghttp2
  Status own_verdict_;       // why we ended the connection
  Status peer_verdict_;      // the peer's GOAWAY with an error
  std::string goaway_text_;  // the peer's GOAWAY, in words
};

// Http2Core as a Session: what both sides pass on.
template <typename Interface>
class Http2SessionOf : public Interface, public Http2Core {
 public:
  using Http2Core::Http2Core;

  void feed(std::string_view bytes) final { feed_bytes(bytes); }
  void take_output(std::string& out, size_t budget) final { take_bytes(out, budget); }
  bool put_off_bulk(size_t bytes) final { return rest_on_bulk(bytes); }
  void peer_finished() final { peer_ended(); }
  void connection_lost(const Status& why) final { end_by(why); }
  void drain() final { start_drain(); }
  bool finished() const final { return finished_; }
  const Status& why_finished() const final { return why_; }
  size_t active_streams() const final { return stream_count(); }
  void send_keepalive_ping() final { start_keepalive_ping(); }
  bool keepalive_ping_unanswered() const final { return keepalive_unanswered(); }
  uint64_t ms_since_received() const final { return quiet_ms(); }
  uint64_t round_trip_ms() const final { return link().round_trip_ms(); }
};

}  // namespace gatehouse::http
