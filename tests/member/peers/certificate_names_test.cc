// Where peers with certificates may connect from.
#include "member/peers/certificate_names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

namespace gatehouse::member {
namespace {

using ::testing::HasSubstr;

// Answers from a table, in a later turn. "silent.test" gets no answer.
CertificateNames::Lookup lookup_in(loop::EventLoop& loop,
                                   std::map<std::string, std::vector<std::string>> table) {
  struct Pending final : loop::Attempt {
    std::optional<env::Timer> timer;
  };
  return [&loop, table = std::move(table)](const std::string& name,
                                           CertificateNames::Found done) mutable {
    auto pending = std::make_unique<Pending>();
    pending->timer.emplace(loop, [found = table[name], done = std::move(done)]() mutable {
      std::exchange(done, nullptr)(std::vector(found));
    });
    if (name != "silent.test") pending->timer->arm(0);
    return pending;
  };
}

// What is said of a peer at this address whose certificate has these names and addresses.
Status outcome(const std::string& address, const std::vector<std::string>& names,
               const std::vector<std::string>& addresses) {
  loop::EventLoop loop;
  CertificateNames checked({lookup_in(loop, {{"m1.test", {"10.0.0.1", "fd00::1"}}}),
                            lookup_in(loop, {{"10.0.0.1", {"host7.test", "m1.peers.test."}}})});
  env::PeerInfo peer;
  peer.address = address;
  tls::PeerCertificate certificate;
  certificate.dns_names = names;
  certificate.ip_addresses = addresses;
  Status result = internal_error("no answer");
  loop.post([&] {
    checked.check(peer, certificate, [&](const Status& status) {
      result = status;
      loop.stop();
    });
  });
  loop.run();
  return result;
}

TEST(CertificateNames, OneMustBeThatOfTheAddress) {
  EXPECT_EQ(outcome("10.0.0.1:7", {}, {}), Status());
  EXPECT_EQ(outcome("unix:/x", {"m2.test"}, {"10.0.0.2"}), Status());
  EXPECT_EQ(outcome("10.0.0.1:7", {}, {"10.0.0.2", "10.0.0.1"}), Status());
  EXPECT_EQ(outcome("[fd00::1]:7", {"m2.test", "m1.test"}, {"10.0.0.2"}), Status());
  EXPECT_EQ(outcome("10.0.0.1:7", {"*.peers.test"}, {}), Status());
  EXPECT_EQ(outcome("10.0.0.1:7", {"host7.test"}, {}), Status());
  EXPECT_EQ(outcome("10.0.0.1:7", {"silent.test", "m1.test"}, {}), Status());
  for (const auto& [names, addresses] :
       std::vector<std::pair<std::vector<std::string>, std::vector<std::string>>>{
           {{}, {"10.0.0.2"}}, {{"m2.test"}, {}}, {{"*.others.test", "m2.test"}, {"10.0.0.2"}}}) {
    const Status status = outcome("10.0.0.1:7", names, addresses);
    EXPECT_EQ(status.code(), StatusCode::kUnauthenticated);
    EXPECT_THAT(status.message(), HasSubstr("\"10.0.0.1\" does not match any name"));
  }
}

}  // namespace
}  // namespace gatehouse::member
