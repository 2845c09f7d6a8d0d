#include "member/peers/certificate_names.h"

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/text_list.h"
#include "common/loop/resolver.h"

namespace gatehouse::member {

namespace {

bool is_wildcard_name(std::string_view name) { return name.starts_with("*."); }

bool matches_any(std::string_view host, const std::vector<std::string>& patterns) {
  if (host.ends_with('.')) host.remove_suffix(1);
  return std::ranges::any_of(patterns, [host](std::string_view pattern) {
    if (!is_wildcard_name(pattern)) return ascii::equals_ignoring_case(host, pattern);
    const std::string_view ending = pattern.substr(1);
    return host.size() >= ending.size() &&
           ascii::equals_ignoring_case(host.substr(host.size() - ending.size()), ending);
  });
}

Status mismatch(const std::string& ip, const std::vector<std::string>& names) {
  return Status(StatusCode::kUnauthenticated,
                "tls: \"" + ip + "\" does not match any name of the peer's certificate: " +
                    join_with(names, ", "));
}

}  // namespace

CertificateNames::Dns CertificateNames::system_dns(loop::EventLoop& loop) {
  using Texts = std::vector<std::string>;
  // Remembered answers are safe here: they choose no destination, and the caller has already proven
  // that it holds a trusted certificate for the name.
  const auto addresses = [&loop](const std::string& host, Found done) {
    return loop::resolve_or_recall(
        loop, host, 0,
        [done = std::move(done)](const Result<std::vector<loop::SocketAddress>>& found,
                                 bool) mutable {
          Texts texts;
          if (found.ok()) {
            for (const loop::SocketAddress& address : *found) texts.push_back(address.host());
          }
          done(texts);
        });
  };
  const auto names = [&loop](const std::string& ip, Found done) {
    return loop::resolve_names(loop, ip,
                               [done = std::move(done)](const Result<Texts>& found) mutable {
                                 done(found.ok() ? *found : Texts());
                               });
  };
  return {addresses, names};
}

void CertificateNames::check(const env::PeerInfo& peer, const tls::PeerCertificate& certificate,
                             UniqueFunction<void(const Status&)> done) {
  const std::string ip(peer.ip());
  const std::vector<std::string>& addresses = certificate.ip_addresses;
  const std::vector<std::string>& names = certificate.dns_names;
  // A Unix socket's peer has no address to compare.
  if (ip.empty() || (addresses.empty() && names.empty()) || contains(addresses, ip)) {
    return done(Status());
  }
  if (names.empty()) return done(mismatch(ip, addresses));
  const auto check = checks_.insert(checks_.end(), {ip, names, std::move(done)});
  for (const std::string& name : names) {
    if (is_wildcard_name(name)) continue;
    check->lookups.push_back(dns_.addresses(
        name, [this, check](const auto& found) { on_answer(check, contains(found, check->ip)); }));
  }
  check->lookups.push_back(dns_.names(ip, [this, check](const auto& found) {
    on_answer(check, std::ranges::any_of(found, [check](const std::string& host) {
                return matches_any(host, check->names);
              }));
  }));
}

void CertificateNames::on_answer(std::list<Check>::iterator check, bool matches) {
  if (!matches && ++check->answered < check->lookups.size()) return;
  const Status status = matches ? Status() : mismatch(check->ip, check->names);
  UniqueFunction<void(const Status&)> done = std::move(check->done);
  checks_.erase(check);
  done(status);
}

}  // namespace gatehouse::member
