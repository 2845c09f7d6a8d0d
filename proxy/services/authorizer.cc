#include "proxy/services/authorizer.h"

#include <algorithm>
#include <utility>

#include "common/base/prefix.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"
#include "proxy/mirror/reader.h"

namespace gatehouse::services {

namespace {

using etcd::is_credential;
using etcd::KeyRange;
namespace fields = etcd::fields;

constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";
constexpr size_t kAsWanted = std::string::npos;

// All that says who the caller is, as one text: a value has no line ends.
std::string_view credentials_of(const rpc::Metadata& metadata) {
  thread_local std::string text;
  text.clear();
  for (const auto& [name, value] : metadata) {
    if (is_credential(name)) text.append(name).append(":").append(value).append("\n");
  }
  return text;
}

std::string encode_question(const KeyRange& range, bool serializable) {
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

}  // namespace

struct PermissionQuestion final : Misses::Waiter {
  PermissionQuestion(Authorizer& the_authorizer, Authorizer::Waiter& the_waiter)
      : authorizer(the_authorizer), waiter(the_waiter) {}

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
  bool serializable = false;

  size_t cut = 0;
  size_t directories = 0;
  std::string asked_key;
  std::string asked_end;
  uint64_t asked_ms = 0;  // no later than the member was
};

Authorizer::Waiter::Waiter() = default;
Authorizer::Waiter::~Waiter() = default;

bool has_credentials(const rpc::Metadata& metadata) {
  return std::any_of(metadata.begin(), metadata.end(),
                     [](const auto& entry) { return is_credential(entry.first); });
}

Authorizer::Authorizer(upstream::Upstream& upstream, const mirror::Metrics& metrics,
                       UpstreamLimits limits)
    : executor_(upstream.executor()),
      metrics_(metrics),
      questions_(upstream, kTxnPath, limits, mirror::Reader::kPatienceMs) {}

bool Authorizer::allows(const rpc::Metadata& metadata, const KeyRange& range) {
  return knows(credentials_of(metadata), range, /*allowed=*/true);
}

void Authorizer::ask(const rpc::Metadata& metadata, const mirror::Mirror& mirror,
                     const KeyRange& range, bool serializable, Waiter& waiter) {
  waiter.question_ = std::make_unique<PermissionQuestion>(*this, waiter);
  PermissionQuestion& question = *waiter.question_;
  question.credentials = credentials_of(metadata);
  for (const auto& entry : metadata) {
    if (is_credential(entry.first)) question.metadata.push_back(entry);
  }
  question.key = range.key;
  question.end = range.end;
  question.serializable = serializable;
  question.cut = mirror.prefix().size();
  ask_next(question);
}

void Authorizer::cancel(Waiter& waiter) {
  if (!waiter.question_) return;
  questions_.cancel(*waiter.question_);
  waiter.question_.reset();
}

void Authorizer::ask_next(PermissionQuestion& question) {
  question.choose();
  while (question.cut != kAsWanted &&
         knows(question.credentials, question.asked(), /*allowed=*/false)) {
    question.narrow();
    question.choose();
  }
  question.asked_ms = executor_.now_ms();
  const std::string request = encode_question(question.asked(), question.serializable);
  const bool joined = questions_.ask(question.metadata, request, /*may_join=*/false, question);
  if (!joined) metrics_.authorizations.add();
}

void Authorizer::on_answer(PermissionQuestion& question, const rpc::CallResult& result,
                           std::string_view response) {
  const bool allowed = result.status.ok();
  const bool refused = result.status.code() == StatusCode::kPermissionDenied;
  const size_t bytes = question.asked_key.size() + question.asked_end.size();
  if ((allowed || refused) && bytes <= kMaxRangeBytes) {
    remember(question.credentials, {question.asked_key, question.asked_end, allowed,
                                    question.asked_ms + (allowed ? kValidMs : kNarrowMs)});
  }
  if (refused && question.cut != kAsWanted) {
    question.narrow();
    return ask_next(question);
  }
  const std::unique_ptr<PermissionQuestion> done = std::move(question.waiter.question_);
  done->waiter.on_authorized(allowed ? etcd::header_revision(response) : 0);
}

// ---- what members have said

Authorizer::Client* Authorizer::find(std::string_view credentials) {
  const auto found = by_credentials_.find(credentials);
  if (found == by_credentials_.end()) return nullptr;
  clients_.splice(clients_.begin(), clients_, found->second);
  return &clients_.front();
}

// Who may read a range may read what is within; who may not read it may not read what has it.
bool Authorizer::knows(std::string_view credentials, const KeyRange& range, bool allowed) {
  const Client* const client = find(credentials);
  if (client == nullptr) return false;
  const uint64_t now = executor_.now_ms();
  return std::any_of(client->known.begin(), client->known.end(), [&](const Known& known) {
    if (known.allowed != allowed || known.until_ms <= now) return false;
    return allowed ? known.range().covers(range) : range.covers(known.range());
  });
}

void Authorizer::remember(const std::string& credentials, Known known) {
  Client* client = find(credentials);
  if (client == nullptr) {
    if (clients_.size() == kMaxClients) {
      by_credentials_.erase(clients_.back().credentials);
      clients_.pop_back();
    }
    client = &clients_.emplace_front();
    client->credentials = credentials;
    by_credentials_[client->credentials] = clients_.begin();
  }
  // A yes is over with the first refusal within it.
  if (!known.allowed) {
    std::erase_if(client->known, [&](const Known& each) {
      return each.allowed && each.range().covers(known.range());
    });
  }
  const auto same =
      std::find_if(client->known.begin(), client->known.end(), [&](const Known& each) {
        return each.key == known.key && each.end == known.end;
      });
  if (same != client->known.end()) {
    *same = std::move(known);
  } else if (client->known.size() < kMaxRanges) {
    client->known.push_back(std::move(known));
  } else {
    client->known[client->oldest++ % kMaxRanges] = std::move(known);
  }
}

}  // namespace gatehouse::services
