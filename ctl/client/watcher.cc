#include "ctl/client/watcher.h"

#include "ctl/client/rpc.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

pb::WatchRequest create(const pb::WatchCreateRequest& request) {
  pb::WatchRequest message;
  *message.mutable_create_request() = request;
  return message;
}

}  // namespace

// Under the lock. The stream that there is, or a new one with the watches of the last.
std::shared_ptr<Stream> Watcher::open() {
  if (stream_) return stream_;
  stream_ = client_.open(rpc::kWatch, true);
  for (auto& [id, watch] : made_) making_.push_back(std::move(watch));
  made_.clear();
  for (const Watch& watch : making_) stream_->write(create(watch.request));
  return stream_;
}

void Watcher::add(const pb::WatchCreateRequest& request, size_t tag) {
  const std::lock_guard lock(mutex_);
  const std::shared_ptr<Stream> stream = open();
  making_.push_back({request, tag});
  stream->write(create(request));
}

void Watcher::request_progress() {
  const std::lock_guard lock(mutex_);
  pb::WatchRequest message;
  message.mutable_progress_request();
  open()->write(message);
}

void Watcher::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  if (stream_) stream_->cancel();
}

bool Watcher::needs_login(const pb::WatchResponse& response) {
  if (!response.canceled() || client_.options().user.empty()) return false;
  if (is_stale_token(response.cancel_reason())) return true;
  // Older members report a stale token as a missing permission, so that is retried once.
  const std::lock_guard lock(mutex_);
  return response.created() && !making_.empty() &&
         response.cancel_reason().ends_with(etcd::errors::kPermissionDenied.text) &&
         !std::exchange(making_.front().denied, true);
}

bool Watcher::on_response(const pb::WatchResponse& response, const Take& take) {
  size_t tag = 0;
  {
    const std::lock_guard lock(mutex_);
    if (response.created()) {
      if (making_.empty()) return true;
      Watch watch = std::move(making_.front());
      making_.pop_front();
      tag = watch.tag;
      if (!response.canceled()) {
        // If the stream breaks before the first event, the watch must resume from here.
        if (watch.request.start_revision() == 0 && response.header().revision() > 0) {
          watch.request.set_start_revision(response.header().revision() + 1);
        }
        watch.denied = false;
        made_[response.watch_id()] = std::move(watch);
        return true;
      }
    } else if (const auto found = made_.find(response.watch_id()); found != made_.end()) {
      Watch& watch = found->second;
      tag = watch.tag;
      const int64_t next = response.events().empty()
                               ? response.header().revision() + 1
                               : response.events().rbegin()->kv().mod_revision() + 1;
      if (!response.canceled() && next > watch.request.start_revision()) {
        watch.request.set_start_revision(next);
      }
      if (response.canceled()) {
        made_.erase(found);
      } else if (response.events().empty() && !watch.request.progress_notify()) {
        return true;  // a stopping server only moves the resume point
      }
    } else if (!made_.empty()) {
      tag = made_.begin()->second.tag;  // progress of all
    } else if (!making_.empty()) {
      tag = making_.front().tag;  // a member may tell it before that the watch is made
    } else {
      return true;  // progress of no watch
    }
  }
  return take(tag, response);
}

Status Watcher::run(const Take& take) {
  while (true) {
    std::shared_ptr<Stream> stream;
    {
      const std::lock_guard lock(mutex_);
      if (stopped_) return {};
      stream = open();
    }
    pb::WatchResponse response;
    bool stale = false;
    while (!stale && stream->read(&response)) {
      stale = needs_login(response);
      if (!stale && !on_response(response, take)) return {};
    }
    Status status = stale ? etcd::errors::kInvalidToken.status() : stream->finish();
    if (stopped_) return {};
    if (!client_.recover(status)) return status;
    const std::lock_guard lock(mutex_);
    stream_.reset();
    // After an outage the token may be stale again.
    if (!status.ok()) {
      for (Watch& watch : making_) watch.denied = false;
    }
  }
}

Status Watcher::wait_for_event() {
  return run([](size_t, const pb::WatchResponse& response) {
    return response.events().empty() && !response.canceled();
  });
}

}  // namespace gatehouse::ctl
