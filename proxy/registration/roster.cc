#include "proxy/registration/roster.h"

#include <utility>

#include "proto/rpc.pb.h"
#include "proxy/registration/record.h"
#include "proxy/upstream/account.h"

namespace gatehouse::registration {

namespace {

constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";
constexpr std::string_view kWatchPath = "/etcdserverpb.Watch/Watch";
constexpr uint64_t kListTimeoutMs = 5'000;

// All keys below "<prefix>/": the byte after a slash is '0'.
std::string first_of(const std::string& prefix) { return prefix + "/"; }
std::string end_of(const std::string& prefix) { return prefix + "0"; }

}  // namespace

void Addresses::set(std::vector<std::string> addresses) {
  const MutexLock lock(mutex_);
  addresses_ = std::move(addresses);
}

std::vector<std::string> Addresses::get() const {
  const MutexLock lock(mutex_);
  return addresses_;
}

Roster::Roster(upstream::Upstream& upstream, std::string prefix, Addresses& addresses)
    : upstream_(upstream),
      prefix_(std::move(prefix)),
      addresses_(addresses),
      retry_timer_(upstream.executor(), [this] { list(); }) {
  list();
}

void Roster::list() {
  changed_ = false;
  etcdserverpb::RangeRequest request;
  request.set_key(first_of(prefix_));
  request.set_range_end(end_of(prefix_));
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kListTimeoutMs;
  upstream::Target target(upstream_, {.repeat = upstream::Repeat::kUntilAnswered, .own = true});
  list_call_ = rpc::call_unary(target, kRangePath, options, request.SerializeAsString(),
                               [this](const rpc::CallResult& result, std::string_view response) {
                                 upstream_.executor().destroy_later(std::move(list_call_));
                                 on_list(result, response);
                               });
}

void Roster::on_list(const rpc::CallResult& result, std::string_view response) {
  etcdserverpb::RangeResponse range;
  if (!result.status.ok() ||
      !range.ParseFromArray(response.data(), static_cast<int>(response.size()))) {
    return begin_again();
  }
  std::vector<std::string> addresses;
  for (const auto& pair : range.kvs()) {
    if (auto address = record_address(pair.value())) addresses.push_back(*std::move(address));
  }
  addresses_.set(std::move(addresses));
  if (!watch_call_) return watch(range.header().revision() + 1);
  if (changed_) list();
}

void Roster::watch(int64_t revision) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(first_of(prefix_));
  request.mutable_create_request()->set_range_end(end_of(prefix_));
  request.mutable_create_request()->set_start_revision(revision);
  upstream::Target target(upstream_,
                          {.stream = true, .repeat = upstream::Repeat::kNever, .own = true});
  watch_call_ = target.start(kWatchPath, {}, *this);
  watch_call_->send(request.SerializeAsString());
}

void Roster::on_message(std::string_view response) {
  etcdserverpb::WatchResponse told;
  const bool read = told.ParseFromArray(response.data(), static_cast<int>(response.size()));
  if (!read || told.canceled()) {
    if (upstream::Account* account = upstream_.options().account) {
      account->on_refused(told.cancel_reason());
    }
    return begin_again();
  }
  watch_call_->want_message();
  if (told.events().empty()) return;
  changed_ = true;
  if (!list_call_) list();
}

void Roster::on_finish(const rpc::CallResult&) { begin_again(); }

void Roster::begin_again() {
  upstream_.executor().destroy_later(std::move(watch_call_));  // this may be one of its callbacks
  retry_timer_.arm(kRetryMs);
}

}  // namespace gatehouse::registration
