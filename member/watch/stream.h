// WatchStream: one client's stream of watchers: their ids, and every frame but those with events.
// Behaviour is etcd 3.7's; what is said here is what is not obvious.
//
// Thread: the group's. Frames go to the sink in the order in which they must arrive; no frame of a
// watcher comes before its created frame or after its cancelled one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/client_memory.h"
#include "common/env/executor.h"
#include "etcd/watch_frames.h"
#include "member/watch/group.h"
#include "member/watch/outbox.h"
#include "member/watch/parked_watchers.h"
#include "member/watch/sink.h"

namespace gatehouse::watch {

struct WatchRequest {
  std::string key;  // not empty: the least key is one zero byte
  std::string end;  // as in KeyRange
  int64_t start = 0;
  int64_t watch_id = 0;  // 0: the stream's next
  etcd::WatchShape shape;
  bool fragment = false;
  bool progress_notify = false;
};

class WatchStream {
 public:
  // What the watchers of one stream may hold: a million of them, where keys are short.
  static constexpr size_t kMaxWatcherBytes = size_t{256} * 1024 * 1024;
  static constexpr size_t kWatcherBytes = 256;  // of each, beside its range

  // Both outlive the stream.
  WatchStream(WatchGroup& group, WatchSink& sink);
  ~WatchStream();
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;

  // Sends the created frame, or refuses: end <= key, id in use, negative start, too many.
  void create(WatchRequest request);
  // Sends a frame that is both created and cancelled, for no watcher.
  void refuse(std::string_view reason);
  // Unknown ids: nothing.
  void cancel(int64_t watch_id);
  // One progress frame with watch_id -1 when all watchers have had all that the store had at the
  // request and none begins in the future; else, or without any watcher, nothing. Where batches are
  // still on their way to this loop the answer comes right after them, one for all requests till
  // then.
  void request_progress();
  // Call before ending the stream. Notifies each watcher that has advanced since its last event,
  // so that it does not resume at a compacted revision.
  void send_final_progress();
  // The sink's can_send() holds again.
  void on_can_send();

  // A large revision is being sent, and further responses queue behind it.
  bool streaming() const { return outbox_ != nullptr && !outbox_->empty(); }
  size_t watchers() const { return watchers_.size(); }
  size_t parked_watchers() const { return parked_.size(); }
  const std::map<int64_t, std::unique_ptr<Watcher>>& all() const { return watchers_; }

  // --- For WatchGroup and WatchPass.
  bool can_send() const { return !streaming() && sink_.can_send(); }
  // Whether a response of this size may be sent or queued now.
  bool accepts(size_t bytes) const {
    return streaming() ? outbox_->has_room(bytes) : sink_.can_send();
  }
  void send(std::string_view response) {
    streaming() ? outbox_->push(response) : sink_.send(response);
  }
  void send(std::unique_ptr<LargeRevision> revision);
  // The watcher was taken out of its index.
  void park(Watcher& watcher);
  // Gives up to `limit` parked watchers back to the group; whether more are left.
  bool resume(size_t limit);
  // Destroys the watcher.
  void cancel_compacted(Watcher& watcher, int64_t compacted);
  // Destroys the watcher, whose next events cannot be read.
  void cancel_damaged(Watcher& watcher);
  // Resumes its parked watchers after a moment, although the sink will not ask for it.
  void resume_soon();
  void on_progress_due();

 private:
  void send_control(const etcd::ControlFrame& frame);
  void drop(Watcher& watcher);
  void arm_progress();
  void progress_tick();

  WatchGroup& group_;
  WatchSink& sink_;
  std::unique_ptr<Outbox> outbox_;  // from the first large revision on
  std::map<int64_t, std::unique_ptr<Watcher>> watchers_;
  client_memory::StandingHold memory_;  // of watchers_
  int64_t next_id_ = 0;
  ParkedWatchers parked_;
  std::unique_ptr<env::Timer> resume_timer_;
  bool progress_awaited_ = false;
  std::optional<env::Timer> progress_timer_;  // from the first watcher on that wants it
};

}  // namespace gatehouse::watch
