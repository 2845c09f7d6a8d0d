#include "proxy/host/checks/check.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/host/checks/redirect.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/host/fake_commands.h"

namespace gatehouse::agent {
namespace {

constexpr char kAddress[] = "10.0.0.1:80";

// Answers whatever comes with the same bytes.
class Answering final : public env::ByteStream::Sink {
 public:
  Answering(std::unique_ptr<env::ByteStream> stream, std::string answer)
      : stream_(std::move(stream)), answer_(std::move(answer)) {
    stream_->start(*this);
  }
  void on_bytes(std::string_view bytes) override {
    received += bytes;
    if (answer_.empty() || !received.ends_with("\r\n\r\n")) return;
    stream_->write(answer_);
    stream_->finish_writing();
  }
  void on_end() override {}
  void on_drained() override {}
  void on_broken(const Status&) override {}

  std::string received;

 private:
  std::unique_ptr<env::ByteStream> stream_;
  const std::string answer_;
};

class CheckTest : public ::testing::Test {
 protected:
  void serve(const std::string& answer) {
    network_.close(kAddress);
    network_.listen(kAddress, sim_, [this, answer](std::unique_ptr<env::ByteStream> stream) {
      server_ = std::make_unique<Answering>(std::move(stream), answer);
    });
  }
  // What a check says, and after how long.
  std::string check(const CheckOptions& options) {
    std::optional<Status> said;
    const uint64_t began = sim_.now_ms();
    std::unique_ptr<Check> check = begin_check(sim_, *dialer_, commands_, options, kAddress,
                                               [&](const Status& status) { said = status; });
    EXPECT_FALSE(said) << "from a later turn";
    sim_.run_until_idle();
    while (!said && sim_.advance_to_next_timer()) {
    }
    took_ms_ = sim_.now_ms() - began;
    check.reset();
    sim_.run_until_idle();
    return said ? said->message() : "nothing";
  }
  std::string get(const std::string& answer) {
    serve(answer);
    return check({.kind = CheckOptions::Kind::kHttp, .path = "/healthz", .timeout_ms = 700});
  }

  env::SimExecutor sim_;
  testing::FakeCommands commands_{sim_};
  net::MemoryNetwork network_{1};
  std::unique_ptr<net::Dialer> dialer_ = network_.dialer("here", sim_, 3'600'000);
  std::unique_ptr<Answering> server_;
  uint64_t took_ms_ = 0;
};

TEST_F(CheckTest, OfAPort) {
  EXPECT_EQ(check({}), "dial 10.0.0.1:80: connection refused");
  serve("");
  EXPECT_EQ(check({}), "");
  network_.partition("here", kAddress);
  EXPECT_EQ(check({.timeout_ms = 300}), "dial 10.0.0.1:80: no connection in time");
  EXPECT_EQ(took_ms_, 300u);
}

TEST_F(CheckTest, ByHttp) {
  EXPECT_EQ(get("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"), "");
  EXPECT_TRUE(server_->received.starts_with("GET /healthz HTTP/1.1\r\n")) << server_->received;
  EXPECT_EQ(get("HTTP/1.1 204 No Content\r\n\r\n"), "");
  EXPECT_EQ(
      get("HTTP/1.1 503 Service Unavailable\r\ncontent-length: 18\r\n\r\nno database\nsorry\n"),
      "10.0.0.1:80: HTTP 503: no database");
  EXPECT_EQ(get("HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n"), "10.0.0.1:80: HTTP 404");
  EXPECT_EQ(get(""), "10.0.0.1:80: no answer in time");
  EXPECT_EQ(took_ms_, 700u);
}

TEST_F(CheckTest, FollowsRedirectsOnItsHost) {
  const auto redirect = [](const std::string& location) {
    return "HTTP/1.1 302 Found\r\nlocation: " + location + "\r\ncontent-length: 0\r\n\r\n";
  };
  std::string answer = "HTTP/1.1 503 Down\r\ncontent-length: 0\r\n\r\n";
  std::unique_ptr<Answering> other;
  network_.listen("10.0.0.1:81", sim_, [&](std::unique_ptr<env::ByteStream> stream) {
    other = std::make_unique<Answering>(std::move(stream), answer);
  });
  EXPECT_EQ(get(redirect("http://10.0.0.1:81/status")), "10.0.0.1:81: HTTP 503");
  EXPECT_TRUE(other->received.starts_with("GET /status ")) << other->received;
  answer = "HTTP/1.1 204 No Content\r\n\r\n";
  EXPECT_EQ(get(redirect("http://10.0.0.1:81/status")), "");
  EXPECT_TRUE(get(redirect("/healthz")).starts_with("10.0.0.1:80: HTTP 302: too many redirects"));
  EXPECT_NE(get(redirect("http://login.example/")).find("another host"), std::string::npos);
  EXPECT_EQ(check({.kind = CheckOptions::Kind::kHttp, .path = "/", .statuses = {{200, 399}}}), "");
}

TEST(FollowRedirect, StaysOnTheHost) {
  const HttpTarget plain{"10.0.0.1:8080", "", "/a/b?q"};
  const HttpTarget named{"10.0.0.1:8080", "Web.example", "/"};
  struct Case {
    const HttpTarget& from;
    const char* location;
    const char* expected;
  };
  for (const Case& c : {
           Case{plain, "/c?d=http://e#f", "10.0.0.1:8080  /c?d=http://e"},
           Case{plain, "c/", "10.0.0.1:8080  /a/c/"},
           Case{plain, "../c", "10.0.0.1:8080  /c"},
           Case{plain, "?r", "10.0.0.1:8080  /a/b?r"},
           Case{plain, "HTTP://10.0.0.1:8080", "10.0.0.1:8080 10.0.0.1:8080 /"},
           Case{plain, "//10.0.0.1/c", "10.0.0.1:80 10.0.0.1 /c"},
           Case{named, "http://web.example/c", "10.0.0.1:8080 web.example /c"},
           Case{named, "http://web.example:81/c", "10.0.0.1:81 web.example:81 /c"},
           Case{plain, "http://10.0.0.2:8080/", "refused"},
           Case{plain, "http://10.0.0.1:8080@other/", "refused"},
           Case{plain, "https://10.0.0.1:8080/", "refused"},
           Case{plain, "/a b", "refused"},
           Case{plain, "", "refused"},
       }) {
    const Result<HttpTarget> to = follow_redirect(c.from, /*tls=*/false, c.location);
    EXPECT_EQ(to.ok() ? to->address + ' ' + to->authority + ' ' + to->path : "refused", c.expected)
        << c.location;
  }
}

TEST_F(CheckTest, ByGrpcEndsInTime) {
  const CheckOptions grpc{.kind = CheckOptions::Kind::kGrpc, .timeout_ms = 700};
  EXPECT_NE(check(grpc).find("connection refused"), std::string::npos);
  serve("");
  EXPECT_NE(check(grpc).find("deadline exceeded"), std::string::npos);
  EXPECT_EQ(took_ms_, 700u);
}

TEST_F(CheckTest, OfNothingPasses) { EXPECT_EQ(check({.kind = CheckOptions::Kind::kNone}), ""); }

TEST_F(CheckTest, AcceptsBareLineFeeds) {
  EXPECT_EQ(get("HTTP/1.1 200 OK\nContent-Length: 3\n\nok\n"), "");
  EXPECT_EQ(get("HTTP/1.1 503 No\nContent-Length: 3\n\nno\n"), "10.0.0.1:80: HTTP 503: no");
}

TEST_F(CheckTest, AStatusLineAloneIsAResponse) {
  EXPECT_EQ(get("HTTP/1.1 200 OK\n"), "");
  EXPECT_EQ(get("HTTP/1.1 503 Down\n"), "10.0.0.1:80: HTTP 503");
}

}  // namespace
}  // namespace gatehouse::agent
