#include "tests/bench/gatehouse_bench/kubernetes/api_server.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "common/rpc/typed.h"
#include "tests/bench/gatehouse_bench/requests.h"

namespace gatehouse::bench::kubernetes {
namespace {

namespace pb = etcdserverpb;

// The defaults of client-go's pager and of kube-apiserver.
constexpr int64_t kPageSize = 500;
constexpr uint64_t kEventsPerLease = 1000;

uint64_t number_in(std::string_view digits) {
  uint64_t number = UINT64_MAX;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

}  // namespace

ApiServer::ApiServer(env::Executor& executor, rpc::CallTarget& target, const Options& options,
                     Counts& counts)
    : executor_(executor),
      target_(target),
      options_(options),
      counts_(counts),
      revisions_(options.keys.count) {
  if (!options.authorization.empty())
    call_options_.metadata.emplace_back("token", options.authorization);
  txn_.add_compare()->set_target(pb::Compare::MOD);
  txn_.add_success()->mutable_request_put()->set_value(make_value(options));
  txn_.add_failure();
}

template <typename Response, typename Request, typename Done>
void ApiServer::call(std::string_view path, const Request& request, Done done) {
  const auto slot = calls_.emplace(calls_.end());
  *slot = rpc::call_unary_typed<Response>(
      target_, path, call_options_, request,
      [this, slot, path, done = std::move(done)](const rpc::CallResult& result,
                                                 const Response& response) mutable {
        executor_.destroy_later(std::move(*slot));
        calls_.erase(slot);
        if (!result.status.ok()) return fail(result.status.with_context(path));
        revision_ = std::max(revision_, response.header().revision());
        done(response);
      });
}

KeySpace ApiServer::keys_of(uint64_t resource) const {
  return {options_.keys.prefix + static_cast<char>('a' + resource) + '/',
          options_.keys.key_bytes + 2};
}

void ApiServer::list(uint64_t resource) {
  const KeySpace keys = keys_of(resource);
  pb::RangeRequest request;
  request.set_key(keys.prefix);
  request.set_range_end(keys.prefix_end());
  request.set_limit(kPageSize);
  list_page(std::move(request), executor_.now_us());
}

void ApiServer::list_page(pb::RangeRequest request, uint64_t began_us) {
  call<pb::RangeResponse>("/etcdserverpb.KV/Range", request,
                          [this, request, began_us](const pb::RangeResponse& page) mutable {
                            for (const mvccpb::KeyValue& object : page.kvs()) remember(object);
                            if (!page.more() || page.kvs().empty())
                              return measure(counts_.lists, began_us);
                            request.set_key(page.kvs().rbegin()->key() + '\0');
                            if (request.revision() == 0)
                              request.set_revision(page.header().revision());
                            list_page(std::move(request), began_us);
                          });
}

void ApiServer::watch() {
  watch_ = target_.start(kWatchPath, call_options_, *this);
  for (uint64_t resource = 0; resource <= kResources; ++resource) {
    const KeySpace keys = keys_of(resource);
    pb::WatchRequest request;
    pb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(keys.prefix);
    create.set_range_end(keys.prefix_end());
    create.set_prev_kv(true);
    watch_->send(rpc::serialize_message(request));
  }
  grant_lease();
}

void ApiServer::update(uint64_t object, uint64_t due_us) {
  write(keys_of(object % kResources).key(object), revisions_[object], 0, due_us);
}

void ApiServer::record_event(uint64_t number, uint64_t due_us) {
  const bool aging = executor_.now_ms() - lease_asked_ms_ > options_.lease_ttl_s * 500;
  if (++leased_ == kEventsPerLease || aging) grant_lease();
  write(keys_of(kResources).prefix + std::to_string(number), 0, lease_, due_us);
}

void ApiServer::grant_lease() {
  leased_ = 0;
  lease_asked_ms_ = executor_.now_ms();
  pb::LeaseGrantRequest request;
  request.set_ttl(static_cast<int64_t>(options_.lease_ttl_s));
  call<pb::LeaseGrantResponse>(
      kLeaseGrantPath, request,
      [this](const pb::LeaseGrantResponse& lease) { lease_ = lease.id(); });
}

void ApiServer::write(std::string key, int64_t mod_revision, int64_t lease, uint64_t due_us) {
  txn_.mutable_compare(0)->set_key(key);
  txn_.mutable_compare(0)->set_mod_revision(mod_revision);
  pb::PutRequest& put = *txn_.mutable_success(0)->mutable_request_put();
  put.set_key(key);
  put.set_lease(lease);
  write_digits(due_us, put.mutable_value()->data(), Marks::kStampBytes);
  txn_.mutable_failure(0)->mutable_request_range()->set_key(key);
  call<pb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn_,
      [this, key = std::move(key), lease, due_us](const pb::TxnResponse& response) mutable {
        if (response.succeeded()) return measure(counts_.writes, due_us);
        if (response.responses().empty()) return fail(internal_error("a Txn lacks its response"));
        if (due_us >= counts_.measured_from_us) ++counts_.conflicts;
        const auto& current = response.responses(0).response_range().kvs();
        write(std::move(key), current.empty() ? 0 : current[0].mod_revision(), lease, due_us);
      });
}

void ApiServer::compact() {
  if (revision_ <= counts_.compacted_at) return;
  pb::CompactionRequest request;
  request.set_revision(std::exchange(counts_.compacted_at, revision_));
  if (request.revision() == 0) return;
  call<pb::CompactionResponse>("/etcdserverpb.KV/Compact", request,
                               [this](const pb::CompactionResponse&) { ++counts_.compactions; });
}

void ApiServer::on_message(std::string_view message) {
  watch_->want_message();
  fail(rpc::parse_message(message, notification_));
  if (notification_.canceled()) {
    return fail(unavailable("a watch was canceled: " + notification_.cancel_reason()));
  }
  if (notification_.created()) ++watches_;
  for (const mvccpb::Event& event : notification_.events()) {
    if (event.type() != mvccpb::Event::PUT) continue;
    const mvccpb::KeyValue& object = event.kv();
    if (object.version() != event.prev_kv().version() + 1) {
      fail(internal_error("the event for " + object.key() + " lacks the previous version"));
    }
    remember(object);
    measure(counts_.events,
            number_in(std::string_view(object.value()).substr(0, Marks::kStampBytes)));
  }
}

void ApiServer::on_finish(const rpc::CallResult& result) {
  fail(unavailable("the watch stream ended: " + result.status.message()));
}

void ApiServer::remember(const mvccpb::KeyValue& object) {
  if (object.lease() != 0 || object.key().size() != options_.keys.key_bytes + 2) return;
  const uint64_t number =
      number_in(std::string_view(object.key()).substr(options_.keys.prefix.size() + 2));
  if (number >= revisions_.size()) return;
  revisions_[number] = std::max(revisions_[number], object.mod_revision());
}

void ApiServer::measure(Histogram& latencies, uint64_t due_us) {
  if (due_us >= counts_.measured_from_us) latencies.record(executor_.now_us() - due_us);
}

void ApiServer::fail(const Status& why) {
  if (counts_.error.ok()) counts_.error = why;
}

}  // namespace gatehouse::bench::kubernetes
