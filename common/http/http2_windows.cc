// How Http2Core renews its receive windows, and widens them for a distant peer.
#include <algorithm>
#include <utility>

#include "common/base/client_memory.h"
#include "common/http/http2_core.h"

namespace gatehouse::http {

void Http2Core::count_received(size_t bytes) {
  if (options_.side == Side::kServer) return;
  connection_consumed_ += bytes;
  if (!client_window_.on_received(bytes, link_.round_trip_ms(), last_received_ms_)) return;
  check_submitted(nghttp2_session_set_local_window_size(
      session(), NGHTTP2_FLAG_NONE, 0, static_cast<int32_t>(client_window_.bytes())));
}

void Http2Core::update_window(Http2Stream& stream) {
  constexpr uint64_t kProgressIntervalMs = 100;
  const size_t consumed = std::exchange(stream.consumed_unsaid_, 0);
  check_submitted(nghttp2_session_consume_stream(session_.get(), stream.id_, consumed));
  // nghttp2 waits for half a window, by which time the server may take a slow reader for stalled.
  if (options_.side == Side::kServer || consumed < options_.stream_window_bytes / 8) return;
  if (host_.now_ms() - stream.window_updated_ms_ < kProgressIntervalMs) return;
  stream.window_updated_ms_ = host_.now_ms();
  const int32_t withheld =
      nghttp2_session_get_stream_effective_recv_data_length(session_.get(), stream.id_) -
      static_cast<int32_t>(stream.unconsumed_);
  if (withheld <= 0) return;
  check_submitted(
      nghttp2_submit_window_update(session_.get(), NGHTTP2_FLAG_NONE, stream.id_, withheld));
}

void Http2Core::widen_window(const Http2Stream& stream, size_t bytes) {
  const auto wanted = static_cast<int32_t>(bytes);
  if (wanted <= nghttp2_session_get_stream_effective_local_window_size(session(), stream.id_)) {
    return;
  }
  check_submitted(
      nghttp2_session_set_local_window_size(session(), NGHTTP2_FLAG_NONE, stream.id_, wanted));
}

// Handlers consume requests as they arrive, so the width itself costs no memory. What a stalled one
// leaves unread is counted by its stream.
void Http2Core::widen_request_windows() {
  // Linux's largest default send buffer, and grpc-go's largest window.
  constexpr uint32_t kStreamBytes = 4 << 20;
  constexpr int32_t kConnectionBytes = 16 << 20;
  if (wide_request_windows_ || options_.stream_window_bytes >= kStreamBytes ||
      options_.connection_window_bytes >= kConnectionBytes || client_memory::over_budget()) {
    return;
  }
  wide_request_windows_ = true;
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamBytes};
  check_submitted(nghttp2_submit_settings(session(), NGHTTP2_FLAG_NONE, &window, 1));
  check_submitted(
      nghttp2_session_set_local_window_size(session(), NGHTTP2_FLAG_NONE, 0, kConnectionBytes));
}

// A window that is widened only once the response arrives costs another round trip.
void Http2Core::widen_response_window(Http2Stream& stream) {
  constexpr size_t kMediumBytes = size_t{256} * 1024;
  constexpr size_t kMaxMediumStreams = 128;
  constexpr size_t kLargeBytes = size_t{2} << 20;  // more than the largest value by default
  // A stream whose request stays open, such as a watch, would keep the memory reserved for good.
  if (link_.carries_bulk() && stream.ended_) {
    stream.wide_window_ = client_memory::try_hold(kLargeBytes);
    if (stream.wide_window_ != nullptr) return widen_window(stream, kLargeBytes);
  }
  if (active_.size() <= kMaxMediumStreams) widen_window(stream, kMediumBytes);
}

}  // namespace gatehouse::http
