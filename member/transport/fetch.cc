#include "member/transport/fetch.h"

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "common/httpio/exchange.h"
#include "member/transport/identity.h"

namespace gatehouse::transport {
namespace {

class Asking final : public Fetch, private httpio::Exchange::User {
 public:
  Asking(env::Executor& executor, ConnectionPool& pool, std::vector<std::string> urls,
         Question question, const FetchOptions& options, UniqueFunction<void(Result<Fetched>)> done)
      : pool_(pool),
        urls_(std::move(urls)),
        question_(std::move(question)),
        options_(options),
        done_(std::move(done)),
        timer_(executor, [this] { on_timer(); }) {
    if (urls_.empty()) {
      timer_.arm(0);
      return;
    }
    std::stable_partition(urls_.begin(), urls_.end(),
                          [&](const std::string& url) { return pool.has_idle(url); });
    ask_next();
  }

  ~Asking() override { release(); }

 private:
  void release() { pool_.put_back(fetched_.url, std::move(exchange_)); }

  void on_timer() {
    if (exchange_ == nullptr) return ask_next();
    failed(unavailable(asked(fetched_.url) + ": no answer in time"));
  }

  void ask_next() {
    if (next_ == urls_.size()) return finish(why_);
    status_ = 0;
    fetched_ = Fetched{.url = urls_[next_++]};
    timer_.arm(options_.timeout_ms);
    exchange_ = pool_.take(fetched_.url, options_.timeout_ms, *this);
    reused_ = exchange_->reusable();
    http::RequestHead head;
    head.method = question_.method;
    head.path = question_.path;
    if (!question_.content_type.empty()) head.headers.add("content-type", question_.content_type);
    const Addressee& to = question_.to;
    if (to.cluster_id != 0) head.headers.add("x-etcd-cluster-id", to_hex(to.cluster_id));
    if (to.member_id != 0 && !to.any_member) head.headers.add("x-raft-to", to_hex(to.member_id));
    if (!to.history_claim.empty()) head.headers.add(kHistoryHeader, to.history_claim);
    if (!question_.authorization.empty())
      head.headers.add("authorization", question_.authorization);
    exchange_->start(fetched_.url, std::move(head), question_.body);
  }

  void on_head(int status, const http::Headers& headers) override {
    status_ = status;
    recipient_confirmed_ = headers.get(kRecipientHeader).has_value();
    fetched_.cluster_id = parse_hex(headers.get("x-etcd-cluster-id").value_or("")).value_or(0);
  }

  void on_body(std::string_view bytes) override {
    if (fetched_.body.size() + bytes.size() > options_.max_body_bytes) {
      failed(unavailable(asked(fetched_.url) + ": the response is too large"));
      return;
    }
    fetched_.body.append(bytes);
  }

  void on_done() override {
    const std::string objection = objection_to_response();
    if (objection.empty()) {
      release();
      fetched_.status = status_;
      return finish(std::move(fetched_));
    }
    // Retries would keep a connection to the wrong server open forever. Any error can come from
    // one: the wrong etcd member, for example, only says that it is not the leader.
    if (!recipient_confirmed_) exchange_->stop();
    failed(unavailable(asked(fetched_.url) + ": " + objection));
  }

  // Empty if the response answers the question.
  std::string objection_to_response() const {
    // Some questions have 412 among their answers.
    for (const char* text : {kOtherClusterText, kOtherMemberText, kOtherHistoryText}) {
      if (status_ == 412 && fetched_.body.starts_with(text)) return "status 412";
    }
    if (status_ != 200 && std::ranges::count(question_.answers, status_) == 0) {
      return "status " + std::to_string(status_);
    }
    if (fetched_.cluster_id == 0) {
      return options_.needs_cluster_id ? "the response has no cluster ID" : "";
    }
    const uint64_t wanted = question_.to.cluster_id;
    if (wanted == 0 || fetched_.cluster_id == wanted) return "";
    return "the response is from cluster " + to_hex(fetched_.cluster_id);
  }

  void on_failed(const Status& why) override {
    // The peer may have closed the idle connection, or restarted, as the request was sent. Only a
    // GET is certain to be harmless if it arrives twice.
    if (reused_ && status_ == 0 && question_.method == "GET" && !std::exchange(repeated_, true)) {
      --next_;
    }
    failed(why);
  }

  std::string asked(const std::string& url) const {
    return question_.method + " " + url + question_.path;
  }

  void failed(const Status& why) {
    release();
    why_ = why;
    timer_.arm(0);  // the next one, from a clean stack
  }

  void finish(Result<Fetched> result) {
    timer_.cancel();
    if (done_) std::exchange(done_, nullptr)(std::move(result));
  }

  ConnectionPool& pool_;
  std::vector<std::string> urls_;
  const Question question_;
  const FetchOptions options_;
  UniqueFunction<void(Result<Fetched>)> done_;
  std::unique_ptr<httpio::Exchange> exchange_;  // while a request is in flight
  bool reused_ = false;
  bool recipient_confirmed_ = false;
  bool repeated_ = false;
  env::Timer timer_;  // begins the next attempt, or ends the one under way
  size_t next_ = 0;
  int status_ = 0;
  Fetched fetched_;
  Status why_ = unavailable("no URL to ask");
};

}  // namespace

std::unique_ptr<Fetch> fetch(env::Executor& executor, ConnectionPool& pool,
                             std::vector<std::string> urls, Question question,
                             const FetchOptions& options,
                             UniqueFunction<void(Result<Fetched>)> done) {
  return std::make_unique<Asking>(executor, pool, std::move(urls), std::move(question), options,
                                  std::move(done));
}

}  // namespace gatehouse::transport
