#include "proxy/api/authorizer.h"

#include <algorithm>
#include <utility>

#include "common/base/prefix.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"
#include "etcd/usage/forwarded.h"
#include "proxy/mirror/history_check.h"
#include "proxy/mirror/reader.h"
#include "proxy/mirror/revision_question.h"

namespace gatehouse::proxy::api {

namespace {

using etcd::is_credential;
using etcd::KeyRange;
namespace fields = etcd::fields;

constexpr size_t kAsWanted = std::string::npos;
// A mirror is confirmed every second. An election is no outage.
constexpr int64_t kOutageMs = 3000;

// All that says who the caller is, as one text: a value has no line ends.
std::string_view credentials_of(const rpc::Metadata& metadata) {
  thread_local std::string text;
  text.clear();
  for (const auto& [name, value] : metadata) {
    if (is_credential(name)) text.append(name).append(":").append(value).append("\n");
  }
  return text;
}

}  // namespace

std::string encode_permission_check(const KeyRange& range, bool serializable) {
  std::string read;
  codec::append_bytes_field(read, fields::RangeRequest::kKey, range.key);
  if (!range.end.empty())
    codec::append_bytes_field(read, fields::RangeRequest::kRangeEnd, range.end);
  codec::append_bool_field(read, fields::RangeRequest::kSerializable, serializable);
  std::string operation;
  codec::append_bytes_field(operation, fields::RequestOp::kRequestRange, read);
  std::string transaction;
  codec::append_bytes_field(transaction, fields::TxnRequest::kFailure,
                            operation);  // without comparisons it succeeds
  return transaction;
}

bool covers(PermittedAt permission, const mirror::Store& store, const mirror::Tree& tree,
            int64_t revision, const KeyRange& range, mirror::Store::Deletions deletions) {
  return revision <= permission.revision ||
         store.permission_holds(permission.access_version, revision) ||
         store.unchanged_since(permission.revision, tree, range, deletions);
}

struct PermissionQuestion final : Misses::Waiter {
  PermissionQuestion(Authorizer& the_authorizer, Authorizer::Waiter& the_waiter)
      : authorizer(the_authorizer), waiter(the_waiter) {}

  void on_metadata(const rpc::Metadata& initial) override {
    const std::string_view encoded = rpc::find(initial, etcd::kGrantKey).value_or("");
    grant = etcd::decode_grant(encoded).value_or(etcd::AccessGrant());
  }
  void on_answer(const rpc::CallResult& result, std::string_view response) override {
    authorizer.on_answer(*this, result, response);
  }

  KeyRange asked() const { return {asked_key, asked_end}; }

  // All keys that begin as `key` does up to `cut`, if that is more than what is wanted.
  void choose() {
    const KeyRange wanted{key, end};
    if (cut != kAsWanted) {
      const std::string prefix = key.substr(0, cut);
      asked_key = prefix.empty() ? std::string(1, '\0') : prefix;
      asked_end = prefix_end(prefix);
      if (asked().covers(wanted) && !wanted.covers(asked())) return;
      cut = kAsWanted;
    }
    asked_key = key;
    asked_end = end;
  }
  // On to the next directory.
  void narrow() {
    const size_t slash =
        directories++ < Authorizer::kMaxDirectories ? key.find('/', cut) : std::string::npos;
    cut = slash == std::string::npos ? kAsWanted : slash + 1;
  }

  Authorizer& authorizer;
  Authorizer::Waiter& waiter;
  std::string credentials;
  rpc::Metadata metadata;
  std::string key;
  std::string end;
  int64_t revision = 0;
  bool serializable = false;
  bool automatic = false;         // the mirror
  std::vector<uint64_t> renewed;  // the permissions that are asked for in place of asked()

  size_t cut = 0;
  size_t directories = 0;
  std::string asked_key;
  std::string asked_end;
  uint64_t asked_ms = 0;  // no later than the member was
  etcd::AccessGrant grant;
};

Authorizer::Waiter::Waiter() = default;
Authorizer::Waiter::~Waiter() = default;

bool has_credentials(const rpc::Metadata& metadata) {
  return std::any_of(metadata.begin(), metadata.end(),
                     [](const auto& entry) { return is_credential(entry.first); });
}

Authorizer::Authorizer(upstream::Upstream& upstream, const mirror::Metrics& metrics,
                       UpstreamLimits limits, mirror::Loans* loans)
    : upstream_(upstream),
      executor_(upstream.executor()),
      metrics_(metrics),
      loans_(loans),
      questions_(upstream, client::kTxn.path, limits, mirror::Reader::kPatienceMs) {}

std::optional<PermittedAt> Authorizer::allows(const rpc::Metadata& metadata,
                                              const KeyRange& range) {
  return recent_.knows(credentials_of(metadata), range, /*allowed=*/true, executor_.now_ms());
}

std::optional<PermittedAt> Authorizer::allows_in_outage(const rpc::Metadata& metadata,
                                                        const mirror::Mirror& mirror,
                                                        const KeyRange& range) {
  const bool outage = static_cast<int64_t>(executor_.now_ms()) - mirror.fresh_ms() > kOutageMs &&
                      !upstream_.usable();
  return outage ? stale_permission(metadata, range) : std::nullopt;
}

void Authorizer::ask(const rpc::Metadata& metadata, const mirror::Mirror& mirror,
                     const KeyRange& range, bool serializable, Waiter& waiter, int64_t revision) {
  waiter.question_ = std::make_unique<PermissionQuestion>(*this, waiter);
  PermissionQuestion& question = *waiter.question_;
  question.credentials = credentials_of(metadata);
  question.metadata = mirror::credentials_in(metadata);
  question.metadata.emplace_back(usage::kPurpose, usage::kForPermission);
  question.metadata.emplace_back(etcd::kAskGrantKey, "true");
  question.key = range.key;
  question.end = range.end;
  question.revision = revision;
  question.serializable = serializable;
  question.automatic = mirror.automatic();
  const bool wide = is_worth_asking_widely(question.credentials, mirror, range);
  question.cut = wide ? mirror.prefix().size() : kAsWanted;
  if (!serializable || !ask_renewal(question)) ask_next(question);
}

// A wider question can be refused and audited. That is not worth it for the reader of one key in a
// mirror that others have caused.
bool Authorizer::is_worth_asking_widely(std::string_view credentials, const mirror::Mirror& mirror,
                                        const KeyRange& range) {
  return credentials.empty() || !mirror.automatic() ||
         (!mirror.extent().one_key && recent_.has_read_more(credentials, mirror.range(), range));
}

bool Authorizer::was_refused(const rpc::Metadata& metadata, const KeyRange& range) {
  const std::string_view credentials = credentials_of(metadata);
  return !credentials.empty() &&
         recent_.knows(credentials, range, /*allowed=*/false, executor_.now_ms());
}

bool Authorizer::may_ask_for_all(const rpc::Metadata& metadata, const mirror::Mirror& mirror,
                                 const KeyRange& range) {
  return !was_refused(metadata, mirror.range()) &&
         is_worth_asking_widely(credentials_of(metadata), mirror, range);
}

void Authorizer::note_allowed(const rpc::Metadata& metadata, mirror::Mirror& mirror,
                              const KeyRange& range, PermittedAt at) {
  const std::string_view credentials = credentials_of(metadata);
  if (credentials.empty()) {
    if (mirror.verified()) mirror.store.note_anonymous_access(at.revision, at.asked_ms);
    return;
  }
  recent_.remember(credentials, range, /*allowed=*/true, at.asked_ms + kValidMs, at);
  on_allowed(metadata, range, at, /*lend=*/mirror.automatic());
}

void Authorizer::note_refused(const rpc::Metadata& metadata, const KeyRange& range,
                              const Status& why) {
  on_refused(credentials_of(metadata), range, why);
}

bool Authorizer::ask_renewal(PermissionQuestion& question) {
  // A key's mirror may have given way to its directory's, so look for what would be asked now.
  choose(question);
  const std::vector<PermissionCache::Permission> permissions =
      recent_.renewable(question.credentials, question.asked(), executor_.now_ms());
  if (permissions.size() < 2) return false;
  std::string request;
  for (const auto& [id, range] : permissions) {
    question.renewed.push_back(id);
    request += encode_permission_check(range, /*serializable=*/true);
  }
  send(question, request);
  return true;
}

void Authorizer::cancel(Waiter& waiter) {
  if (!waiter.question_) return;
  questions_.cancel(*waiter.question_);
  waiter.question_.reset();
}

void Authorizer::choose(PermissionQuestion& question) {
  question.choose();
  while (question.cut != kAsWanted && recent_.knows(question.credentials, question.asked(),
                                                    /*allowed=*/false, executor_.now_ms())) {
    question.narrow();
    question.choose();
  }
}

void Authorizer::ask_next(PermissionQuestion& question) {
  choose(question);
  std::string request = encode_permission_check(question.asked(), question.serializable);
  if (question.revision > 0) {
    std::string operation;
    codec::append_bytes_field(operation, fields::RequestOp::kRequestRange,
                              mirror::revision_request(question.asked_key, question.revision));
    codec::append_bytes_field(request, fields::TxnRequest::kSuccess, operation);
  }
  send(question, request);
}

void Authorizer::send(PermissionQuestion& question, const std::string& request) {
  question.asked_ms = executor_.now_ms();
  const bool joined = questions_.ask(question.metadata, request, /*may_join=*/false, question);
  if (!joined) metrics_.authorizations.add();
}

void Authorizer::on_answer(PermissionQuestion& question, const rpc::CallResult& result,
                           std::string_view response) {
  const bool allowed = result.status.ok();
  const bool unanswered = result.status.code() == StatusCode::kUnavailable ||
                          result.status.code() == StatusCode::kDeadlineExceeded;
  const uint64_t until_ms = question.asked_ms + kValidMs;
  const etcd::ResponseHeader header =
      allowed ? mirror::header_of(response) : etcd::ResponseHeader();
  const PermittedAt at{header.revision, question.grant.version, question.asked_ms};
  if (allowed && question.renewed.empty()) {
    recent_.remember(question.credentials, question.asked(), /*allowed=*/true, until_ms, at);
    on_allowed(question.metadata, question.asked(), at, /*lend=*/question.automatic);
  } else if (allowed) {
    // A renewal may include ranges of automatic mirrors, whichever read has caused it.
    for (const auto& each : recent_.renew(question.credentials, question.renewed, until_ms, at)) {
      on_allowed(question.metadata, each.range, at, /*lend=*/true);
    }
  } else if (!unanswered) {
    const bool renewal = !question.renewed.empty();
    on_refused(question.credentials, renewal ? std::nullopt : std::optional(question.asked()),
               result.status);
    if (!std::exchange(question.renewed, {}).empty()) return ask_next(question);
    if (result.status.code() == StatusCode::kPermissionDenied && question.cut != kAsWanted) {
      question.narrow();
      return ask_next(question);
    }
  }
  const std::unique_ptr<PermissionQuestion> done = std::move(question.waiter.question_);
  if (unanswered && done->serializable &&
      (done->credentials.empty() || stale_permission(done->metadata, {done->key, done->end}))) {
    return done->waiter.on_stale_permission();
  }
  done->waiter.grant_ = done->grant;
  done->waiter.on_authorized(header);
}

std::optional<PermittedAt> Authorizer::stale_permission(const rpc::Metadata& metadata,
                                                        const KeyRange& range) {
  if (!stale_) return std::nullopt;
  const MutexLock lock(stale_->mutex);
  return stale_->cache.knows(credentials_of(metadata), range, /*allowed=*/true, executor_.now_ms());
}

void Authorizer::on_allowed(const rpc::Metadata& metadata, const KeyRange& range, PermittedAt at,
                            bool lend) {
  if (loans_ != nullptr && lend) loans_->lend(metadata, range, executor_.now_ms());
  if (!stale_) return;
  const MutexLock lock(stale_->mutex);
  stale_->cache.remember(credentials_of(metadata), range, /*allowed=*/true,
                         at.asked_ms + stale_->max_age_ms, at);
}

void Authorizer::on_refused(std::string_view credentials, const std::optional<KeyRange>& range,
                            const Status& why) {
  const bool denied = why.code() == StatusCode::kPermissionDenied;
  if (!range) {
    recent_.forget(credentials);
  } else if (denied) {
    recent_.remember(credentials, *range, /*allowed=*/false, executor_.now_ms() + kNarrowMs);
  }
  if (!stale_) return;
  const MutexLock lock(stale_->mutex);
  if ((denied && !range) || etcd::is_token_error(why.message())) {
    stale_->cache.forget(credentials);
  } else if (denied) {
    stale_->cache.revoke(credentials, *range);
  }
}

}  // namespace gatehouse::proxy::api
