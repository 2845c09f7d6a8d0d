#include "etcd/services/handler.h"

#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "common/codec/json_writer.h"
#include "common/env/lifetime.h"
#include "common/http/fields.h"
#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

constexpr uint64_t kReadTimeoutMs = 4000;

// Less takes about a millisecond.
constexpr size_t kBackgroundBytes = size_t{64} * 1024;

class FormattedListing final : public ListingJob {
 public:
  FormattedListing(ServiceListing listing, ListingFormat format)
      : listing_(std::move(listing)), format_(std::move(format)) {}

  Reads next_reads() const override { return listing_.next_reads(); }
  Status take(const Status& read, const Ranges& responses) override {
    return listing_.take(read, responses);
  }
  web::Answer answer() const override { return format_(listing_); }

 private:
  ServiceListing listing_;
  const ListingFormat format_;
};

// What a request shares with its background thread.
struct ListingState {
  // Takes the responses to `reads`, and sets the next ones or the answer.
  void advance() {
    Ranges ranges(responses.size());
    for (size_t i = 0; i < ranges.size() && error.ok(); ++i) {
      error = rpc::parse_message(std::exchange(responses[i], {}), ranges[i]);
    }
    const Status status = job->take(std::exchange(error, {}), ranges);
    reads = status.ok() ? job->next_reads() : Reads();
    if (!reads.empty()) return;
    answer = status.ok() ? job->answer() : gateway::error_answer(status);
    job.reset();  // this also takes long
  }

  std::unique_ptr<ListingJob> job;
  Reads reads = job->next_reads();
  std::vector<std::string> responses;
  Status error;
  web::Answer answer;
};

class ListingRequest final : public http::StreamHandler {
 public:
  ListingRequest(http::ServerStream& stream, ListingSource source, std::unique_ptr<ListingJob> job)
      : stream_(stream),
        source_(source),
        state_(std::make_shared<ListingState>(ListingState{std::move(job)})) {
    read();
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override {
    for (HttpCaller& caller : callers_) caller.cancel();
    lifetime_.cancel();
  }

 private:
  void read() {
    if (state_->reads.empty()) {
      if (state_->answer.status == 200) callers_.front().add_source_headers(state_->answer.headers);
      return web::send(stream_, state_->answer, web::Cors::none());
    }
    pending_ = state_->reads.size();
    state_->responses.assign(pending_, "");
    while (callers_.size() < pending_)
      callers_.emplace_back(stream_, source_.target, kReadTimeoutMs);
    for (size_t i = 0; i < pending_; ++i) {
      callers_[i].call(client::kRange.path, rpc::serialize_message(state_->reads[i]),
                       [this, i](const rpc::CallResult& result, std::string_view response) {
                         if (state_->error.ok()) state_->error = result.status;
                         state_->responses[i] = response;
                         bytes_ += response.size();
                         if (--pending_ == 0) advance();
                       });
    }
  }

  void advance() {
    if (bytes_ < kBackgroundBytes) {
      state_->advance();
      return read();
    }
    source_.background.run(
        source_.target.executor(), [state = state_] { state->advance(); },
        lifetime_.guard([this] { read(); }));
  }

  http::ServerStream& stream_;
  const ListingSource source_;
  const std::shared_ptr<ListingState> state_;
  std::deque<HttpCaller> callers_;
  size_t pending_ = 0;
  size_t bytes_ = 0;  // of all responses so far
  env::Lifetime lifetime_;
};

web::Answer host_targets(const ServiceListing& listing) {
  codec::JsonWriter json;
  json.begin_array();
  // By group too, so that no host can displace one of another group by naming its address.
  std::set<std::pair<std::string, std::string>> targets;
  for (const auto& [host, state] : listing.hosts()) {
    const std::string target(http::authority_of(host.metrics_url));
    if (state == "lost" || host.group.empty() || target.empty() ||
        !targets.emplace(host.group, target).second) {
      continue;
    }
    json.begin_object().key("targets").begin_array().value(target).end_array();
    json.key("labels").begin_object().field("__metrics_path__", "/proxy/metrics");
    json.field("__scheme__", host.metrics_url.starts_with("https:") ? "https" : "http");
    json.field("host", host.host_name).field("group", host.group).end_object().end_object();
  }
  return {.body = json.end_array().take() + '\n'};
}

}  // namespace

std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream,
                                                         ListingSource source, std::string prefix) {
  for (const auto& [name, value] : web::query_pairs(web::query_of(stream.request()))) {
    if (name == "prefix") {
      prefix = value;
    } else if (!name.empty() && name != "_") {  // the usual cache buster
      const Status unknown =
          invalid_argument("unknown parameter " + std::string(name) + "; there is only prefix");
      return web::answer_now(stream, gateway::error_answer(unknown), web::Cors::none());
    }
  }
  ServiceListing listing(std::move(prefix), {.states = {"all"}});
  listing.skip_instances();
  return start_listing(stream, source, make_listing_job(std::move(listing), host_targets));
}

std::unique_ptr<ListingJob> make_listing_job(ServiceListing listing, ListingFormat format) {
  return std::make_unique<FormattedListing>(std::move(listing), std::move(format));
}

std::unique_ptr<http::StreamHandler> start_listing(http::ServerStream& stream, ListingSource source,
                                                   std::unique_ptr<ListingJob> job) {
  return std::make_unique<ListingRequest>(stream, source, std::move(job));
}

std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            ListingSource source,
                                                            std::string prefix,
                                                            std::string domain) {
  ServiceFilter filter{.domain = std::move(domain)};
  for (const auto& [name, value] : web::query_pairs(web::query_of(stream.request()))) {
    if (name == "prefix") {
      prefix = value;
    } else if (const Status added = filter.add(name, value); !added.ok()) {
      return web::answer_now(stream, gateway::error_answer(added), web::Cors::none());
    }
  }
  const auto format = [](const ServiceListing& listing) {
    return web::Answer{.body = listing.json() + '\n'};
  };
  return start_listing(stream, source,
                       make_listing_job({std::move(prefix), std::move(filter)}, format));
}

}  // namespace gatehouse::etcd
