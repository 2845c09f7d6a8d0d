#include "proxy/api/authorizer.h"

#include <algorithm>
#include <utility>

#include "common/base/prefix.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"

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

struct PermissionQuestion final : upstream::Questions::Waiter {
  PermissionQuestion(Authorizer& the_authorizer, Authorizer::Waiter& the_waiter)
      : authorizer(the_authorizer), waiter(the_waiter) {}

  void on_answered(const upstream::Answer& answer) override { authorizer.on_answer(*this, answer); }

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
  bool alone = false;  // a shared call has been refused
  bool serializable = false;
  bool automatic = false;         // the mirror
  std::vector<uint64_t> renewed;  // the permissions that are asked for in place of asked()

  size_t cut = 0;
  size_t directories = 0;
  std::string asked_key;
  std::string asked_end;
};

Authorizer::Waiter::Waiter() = default;
Authorizer::Waiter::~Waiter() = default;

bool has_credentials(const rpc::Metadata& metadata) {
  return std::any_of(metadata.begin(), metadata.end(),
                     [](const auto& entry) { return is_credential(entry.first); });
}

Authorizer::Authorizer(upstream::Upstream& upstream, upstream::Questions& questions,
                       mirror::Loans* loans)
    : upstream_(upstream), executor_(upstream.executor()), loans_(loans), questions_(questions) {}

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
                     const KeyRange& range, bool serializable, Waiter& waiter) {
  waiter.question_ = std::make_unique<PermissionQuestion>(*this, waiter);
  PermissionQuestion& question = *waiter.question_;
  question.credentials = credentials_of(metadata);
  question.metadata = mirror::credentials_in(metadata);
  question.key = range.key;
  question.end = range.end;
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
  send(question, request, /*alone=*/true);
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
  const bool may_fail = question.alone || question.cut != kAsWanted ||
                        was_refused(question.metadata, question.asked());
  send(question, encode_permission_check(question.asked(), question.serializable), may_fail);
}

void Authorizer::send(PermissionQuestion& question, const std::string& request, bool alone) {
  questions_.ask(question.metadata,
                 {.kind = upstream::Question::Kind::kPermission,
                  .request = request,
                  .serializable = question.serializable,
                  .alone = alone},
                 question);
}

void Authorizer::on_answer(PermissionQuestion& question, const upstream::Answer& answer) {
  const Status& status = answer.status;
  const bool allowed = status.ok();
  const bool unanswered =
      status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
  if (!allowed && !unanswered && answer.shared) {
    question.alone = true;
    return ask_next(question);
  }
  const uint64_t until_ms = answer.asked_ms + kValidMs;
  const etcd::AccessGrant grant =
      etcd::decode_grant(rpc::find(answer.initial, etcd::kGrantKey).value_or(""))
          .value_or(etcd::AccessGrant());
  const PermittedAt at{answer.header.revision, grant.version, answer.asked_ms};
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
               status);
    if (!std::exchange(question.renewed, {}).empty()) return ask_next(question);
    if (status.code() == StatusCode::kPermissionDenied && question.cut != kAsWanted) {
      question.narrow();
      return ask_next(question);
    }
  }
  const std::unique_ptr<PermissionQuestion> done = std::move(question.waiter.question_);
  if (unanswered && done->serializable &&
      (done->credentials.empty() || stale_permission(done->metadata, {done->key, done->end}))) {
    return done->waiter.on_stale_permission();
  }
  done->waiter.grant_ = grant;
  done->waiter.on_authorized(answer.header);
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
