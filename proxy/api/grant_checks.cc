#include "proxy/api/grant_checks.h"

#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "proxy/api/authorizer.h"

namespace gatehouse::proxy::api {

void GrantChecks::ask(const mirror::Caller& caller, const etcd::AccessGrant& grant,
                      const etcd::KeyRange& range, Done done) {
  const std::string encoded = etcd::encode_grant(grant);
  const std::string request = encode_permission_check(range, /*serializable=*/false);
  const std::string key = encoded + '\n' + request;
  Question& question = questions_[key];
  question.waiting.push_back(std::move(done));
  if (question.call) return;
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + upstream::Questions::kTimeoutMs;
  options.metadata = caller.credentials;
  options.metadata.emplace_back(usage::kPurpose, usage::kForPermission);
  options.metadata.emplace_back(etcd::kAskGrantKey, encoded);
  upstream::Target target(upstream_,
                          {.repeat = upstream::Repeat::kUntilAnswered, .own = caller.own});
  question.call = rpc::call_unary(
      target, client::kTxn.path, options, request,
      [this, key, own = caller.own](const rpc::CallResult& result, std::string_view) {
        // The proxy's own token is about to be replaced.
        const bool transient = own && etcd::is_token_error(result.status.message());
        on_answer(key, transient ? unavailable(result.status.message()) : result.status);
      },
      [&question](const rpc::Metadata& initial) {
        question.answer = etcd::decode_grant(rpc::find(initial, etcd::kGrantKey).value_or(""));
      });
}

void GrantChecks::on_answer(const std::string& key, const Status& status) {
  const auto node = questions_.extract(key);
  const std::optional<etcd::AccessGrant>& answer = node.mapped().answer;
  Outcome outcome = Outcome::kUnanswered;
  if (status.ok() && answer) {
    outcome = answer->user.empty() ? Outcome::kLost : Outcome::kHolds;
  } else if (status.ok() || mirror::is_denial(status)) {
    outcome = Outcome::kUnanswerable;
  }
  for (const Done& done : node.mapped().waiting) done(outcome, answer ? answer->version : 0);
}

}  // namespace gatehouse::proxy::api
