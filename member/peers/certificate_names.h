// CertificateNames: checks that a peer connects from an address that its certificate names.
//
// Thread: that of the connections' loop.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/httpio/admission.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"

namespace gatehouse::member {

// As in etcd, a peer's address must be in the certificate, or belong to one of its DNS names, or
// have a name that matches one of them. "*.example.com" matches every name with that ending. A
// certificate without addresses and names may come from anywhere.
//
// All lookups of a check run at once, and the first match accepts the peer.
class CertificateNames final : public httpio::CertificateCheck {
 public:
  // A lookup calls `done` in a later turn, with an empty list if it fails.
  using Found = UniqueFunction<void(const std::vector<std::string>&)>;
  using Lookup = std::function<std::unique_ptr<loop::Attempt>(const std::string&, Found done)>;
  struct Dns {
    Lookup addresses;  // of a host name
    Lookup names;      // of an IP address
  };
  static Dns system_dns(loop::EventLoop& loop);

  explicit CertificateNames(Dns dns) : dns_(std::move(dns)) {}

  void check(const env::PeerInfo& peer, const tls::PeerCertificate& certificate,
             UniqueFunction<void(const Status&)> done) override;

 private:
  struct Check {
    std::string ip;
    std::vector<std::string> names;
    UniqueFunction<void(const Status&)> done;
    std::vector<std::unique_ptr<loop::Attempt>> lookups;
    size_t answered = 0;
  };

  void on_answer(std::list<Check>::iterator check, bool matches);

  const Dns dns_;
  std::list<Check> checks_;  // in progress
};

}  // namespace gatehouse::member
