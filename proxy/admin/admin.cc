#include "proxy/admin/admin.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "common/codec/json_writer.h"
#include "common/httpio/one_request.h"
#include "common/web/answer.h"
#include "etcd/client/methods.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/read_probe.h"

namespace gatehouse::admin {

namespace {

// An exchange without a request body to speak of, answered when something else is known.
class Waiting : public http::StreamHandler {
 public:
  explicit Waiting(http::ServerStream& the_stream) : stream(the_stream) {}
  void on_body(std::string_view bytes) override { stream.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}

 protected:
  http::ServerStream& stream;
};

// Reads one key through the members, as a client would.
class ReadCheck final : public Waiting {
 public:
  // `answer` makes the answer out of the reason why the read failed, "" when it did not.
  using AnswerFor = std::function<web::Answer(const std::string& reason)>;

  ReadCheck(http::ServerStream& the_stream, upstream::Upstream& upstream, AnswerFor answer)
      : Waiting(the_stream), answer_(std::move(answer)) {
    call_ = check_members(
        upstream, [this](const std::string& failure) { web::send(stream, answer_(failure)); });
  }
  void on_abort(const http::Abort&) override { call_.reset(); }

 private:
  const AnswerFor answer_;
  std::unique_ptr<rpc::ClientCall> call_;
};

web::Answer health_answer(const std::string& reason) {
  web::Answer answer;
  answer.content_type = "text/plain; charset=utf-8";
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("health", reason.empty() ? "true" : "false");
  answer.body = json.field("reason", reason).end_object().take();
  if (!reason.empty()) {
    answer.status = 503;
    answer.headers.add("x-content-type-options", "nosniff");
    answer.body += '\n';
  }
  return answer;
}

web::Answer checks_answer(std::string_view check, const std::string& reason, bool verbose) {
  web::Answer answer;
  answer.content_type = "text/plain; charset=utf-8";
  answer.headers.add("x-content-type-options", "nosniff");
  if (!reason.empty()) {
    answer.status = 503;
    answer.body.append("[-]").append(check).append(" failed: ").append(reason).append("\n\n");
    return answer;
  }
  if (verbose) answer.body.append("[+]").append(check).append(" ok\n");
  answer.body += "ok\n";
  return answer;
}

// Part of a problem's text comes from a member, and must not start a line of its own.
std::string on_one_line(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' '; }, ' ');
  return text;
}

// The read's own error is usually just an exceeded deadline.
std::string with_causes(std::string reason, const upstream::Upstream& upstream) {
  if (reason.empty()) return reason;
  for (const std::string& problem : upstream.problems()) {
    reason.append("; ").append(on_one_line(problem));
  }
  return reason;
}

// These do not fail the check by themselves, because reads may still work. After an alarm, every
// other proxy has the same cluster, and clients do not depend on the proxy's --user.
std::string warning_lines(const Context& context) {
  const upstream::Alarms alarms = context.upstream.alarms();
  std::string lines;
  if (alarms.no_space) lines += "[!]alarm activated: NOSPACE\n";
  if (alarms.corrupt) lines += "[!]alarm activated: CORRUPT\n";
  std::vector<std::string> problems = context.upstream.problems();
  if (const std::string dns = context.dns_problem(); !dns.empty()) {
    problems.push_back("DNS queries fail: " + dns);
  }
  for (std::string& problem : context.other_problems()) problems.push_back(std::move(problem));
  for (const std::string& problem : problems) {
    lines.append("[!]").append(on_one_line(problem)).append("\n");
  }
  return lines;
}

// Passes a member's answer to a GET on.
class Fetch final : public Waiting {
 public:
  Fetch(http::ServerStream& the_stream, const Context& parts, std::string path)
      : Waiting(the_stream) {
    const std::string address = parts.upstream.preferred_address();
    get_ = std::make_unique<httpio::OneRequest>(
        parts.upstream.executor(), parts.http_dialer, address,
        httpio::OneRequest::Content{.path = std::move(path), .timeout_on_silence = true},
        kFetchTimeoutMs, [this](Result<httpio::Response> response) {
          if (!response.ok()) {
            web::send(stream, web::text_error(503, response.status().message()));
            return;
          }
          web::Answer answer;
          answer.status = response->status;
          answer.content_type = response->content_type;
          answer.body = std::move(response->body);
          web::send(stream, answer);
        });
  }
  void on_abort(const http::Abort&) override { get_.reset(); }

 private:
  std::unique_ptr<httpio::OneRequest> get_;
};

}  // namespace

std::unique_ptr<rpc::ClientCall> check_members(
    upstream::Upstream& upstream, UniqueFunction<void(const std::string& failure)> done) {
  rpc::CallOptions options;
  options.deadline_ms =
      upstream.executor().now_ms() + (upstream.usable() ? kBusyHealthTimeoutMs : kHealthTimeoutMs);
  // etcd can log an error for each anonymous request.
  if (const upstream::Account* account = upstream.options().account) account->sign(options);
  upstream::Target target(upstream, {.repeat = upstream::Repeat::kUntilAnswered});
  return rpc::call_unary(
      target, client::kRange.path, options, upstream::probe_request(),
      [done = std::move(done)](const rpc::CallResult& result, std::string_view) mutable {
        done(upstream::shows_current(result.status) ? "" : "GET ERROR:" + result.status.message());
      });
}

std::unique_ptr<http::StreamHandler> start_livez(http::ServerStream& stream) {
  const bool verbose = web::query_has(web::query_of(stream.request()), "verbose");
  return web::answer_now(stream, checks_answer("serving", "", verbose));
}

std::unique_ptr<http::StreamHandler> start_members_health(http::ServerStream& stream,
                                                          const Context& context) {
  return std::make_unique<ReadCheck>(stream, context.upstream,
                                     [&context](const std::string& reason) {
                                       return health_answer(with_causes(reason, context.upstream));
                                     });
}

std::unique_ptr<http::StreamHandler> start_readyz(http::ServerStream& stream,
                                                  const Context& context) {
  const bool verbose = web::query_has(web::query_of(stream.request()), "verbose");
  if (context.shutting_down.load(std::memory_order_relaxed)) {
    return web::answer_now(stream, checks_answer("serving", "shutting down", verbose));
  }
  return std::make_unique<ReadCheck>(
      stream, context.upstream, [&context, verbose](const std::string& reason) {
        web::Answer answer = checks_answer(
            "linearizable_read", verbose ? reason : with_causes(reason, context.upstream), verbose);
        if (verbose) answer.body.insert(0, warning_lines(context));
        return answer;
      });
}

std::unique_ptr<http::StreamHandler> start_fetch(http::ServerStream& stream,
                                                 const Context& context) {
  return std::make_unique<Fetch>(stream, context, std::string(web::path_of(stream.request())));
}

}  // namespace gatehouse::admin
