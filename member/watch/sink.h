// WatchSink: where the responses of a WatchStream go. No method may call back into the stream or
// its group.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/base/status.h"

namespace gatehouse::watch {

class WatchSink {
 public:
  // False: events are kept back until WatchStream::on_can_send().
  virtual bool can_send() const = 0;
  // One encoded etcdserverpb.WatchResponse.
  virtual void send(std::string_view response) = 0;
  // The next part of one. Nothing else is sent until its `remaining` bytes have followed.
  virtual void send_part(std::string&& part, size_t remaining) = 0;
  // A response cannot be completed. The sink must drop all further frames and end the stream.
  virtual void abort(const Status& why) = 0;
  // WatchStream::streaming() has become false.
  virtual void on_streamed() {}
  // Called before a watcher is canceled because its events are damaged. If another member can
  // serve it, the sink should act as in abort().
  virtual void on_damage() {}

 protected:
  ~WatchSink() = default;
};

}  // namespace gatehouse::watch
