#include "member/peers/peer_proof.h"

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "common/http/http1.h"
#include "common/net/address.h"
#include "member/transport/fetch.h"
#include "member/transport/peer_port.h"

namespace gatehouse::member {
namespace {

// 0 if no member has this peer URL.
uint64_t member_with_peer_url(const membership::Cluster& cluster, const std::string& url) {
  const auto members = cluster.members();
  for (const auto& [id, member] : members->by_id) {
    if (std::ranges::count(member.peer_urls, url) != 0) return id;
  }
  return 0;
}

// One GET /history on a borrowed connection.
class PeerProof final : public loop::Attempt,
                        private env::ByteStream::Sink,
                        private http::SessionHost,
                        private http::ClientStreamHandler {
 public:
  PeerProof(env::Executor& executor, const membership::Cluster& cluster,
            const transport::Identity& self, const std::string& url, env::ByteStream& stream,
            UniqueFunction<void(bool)> done)
      : executor_(executor),
        own_(cluster.history_record()),
        peer_id_(member_with_peer_url(cluster, url)),
        stream_(stream),
        done_(std::move(done)) {
    const Result<net::Address> address = net::parse_address(url);
    if (!address.ok() || peer_id_ == 0 ||
        (own_->history.id == 0 && own_->directory_of(peer_id_) == 0)) {
      finish(false);
      return;
    }
    http::RequestHead head;
    head.method = "GET";
    head.path = transport::kHistoryPath;
    head.authority = address->to_string();
    head.headers = transport::identify(self);
    head.headers.add("x-raft-to", to_hex(peer_id_));
    request_ = session_->open(head, /*end=*/true, *this);
    std::string bytes;
    session_->take_output(bytes, http::ClientStream::kLowWater);
    stream_.start(*this);
    stream_.write(bytes);
  }

  ~PeerProof() override {
    if (request_ != nullptr) request_->cancel();
  }

 private:
  // env::ByteStream::Sink
  void on_bytes(std::string_view bytes) override { session_->feed(bytes); }
  void on_end() override { finish(false); }
  void on_drained() override {}
  void on_broken(const Status&) override { finish(false); }

  // http::SessionHost
  void wake() override {}
  uint64_t now_ms() const override { return executor_.now_ms(); }

  // http::ClientStreamHandler
  void on_head(int status, const http::Headers&) override { status_ = status; }
  void on_body(std::string_view bytes) override {
    if (body_.size() > transport::FetchOptions().max_body_bytes) {
      std::exchange(request_, nullptr)->cancel();
      return finish(false);
    }
    body_.append(bytes);
    request_->consumed(bytes.size());
  }
  void on_end(const http::Headers&) override {
    request_ = nullptr;
    const auto report = membership::decode_report(body_);
    finish(status_ == 200 && report && proves_peer(*own_, peer_id_, *report));
  }
  void on_abort(const http::Abort&) override {
    request_ = nullptr;
    finish(false);
  }

  void finish(bool proven) {
    if (!done_) return;
    stream_.pause_reading();
    std::exchange(done_, nullptr)(proven);
  }

  env::Executor& executor_;
  const std::shared_ptr<const membership::HistoryRecord> own_;
  const uint64_t peer_id_;
  env::ByteStream& stream_;
  UniqueFunction<void(bool)> done_;
  const std::unique_ptr<http::ClientSession> session_ = http::make_http1_client(*this);
  http::ClientStream* request_ = nullptr;  // while it is in flight
  int status_ = 0;
  std::string body_;
};

}  // namespace

bool proves_peer(const membership::HistoryRecord& own, uint64_t peer_id,
                 const membership::HistoryReport& report) {
  const auto same = [](uint64_t known, uint64_t reported) {
    return known != 0 && known == reported;
  };
  return same(peer_id, report.member_id) &&
         (same(own.history.id, report.record.history.id) ||
          same(own.directory_of(peer_id), report.record.directory));
}

net::ServerCheck peer_check(env::Executor& executor, const membership::Cluster& cluster,
                            const transport::Identity& self) {
  return [&executor, &cluster, self](const std::string& url, env::ByteStream& stream,
                                     UniqueFunction<void(bool)> done) {
    return std::make_unique<PeerProof>(executor, cluster, self, url, stream, std::move(done));
  };
}

}  // namespace gatehouse::member
