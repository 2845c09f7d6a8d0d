#include "ctl/doctor/certificates.h"

#include <openssl/err.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <memory>

#include "common/net/address.h"
#include "common/tls/credentials.h"
#include "ctl/client/openssl.h"
#include "ctl/commands/service_support.h"
#include "etcd/client/requests.h"
#include "etcd/services/listing.h"

namespace gatehouse::ctl {
namespace {

constexpr std::time_t kHandshakeSeconds = 3;
constexpr unsigned kHandshakePollMs = 20;

int note_expiry(X509_STORE_CTX* store, void* result) {
  auto& earliest = *static_cast<std::optional<std::time_t>*>(result);
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_untrusted(store);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    std::tm utc{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &utc) != 1) continue;
    const std::time_t expires = timegm(&utc);
    earliest = std::min(earliest.value_or(expires), expires);
  }
  return 1;
}

}  // namespace

std::vector<Expiry> expiries_in(const MetricsPage& metrics, const std::string& owner) {
  std::vector<Expiry> found;
  for (const auto& sample : metrics.samples("gatehouse_tls_expiry_timestamp_seconds")) {
    found.push_back({sample.label("file") + " on " + owner, sample.value});
  }
  return found;
}

std::vector<Expiry> host_expiries(Client& client) {
  constexpr size_t kNamesShown = 3;
  etcdserverpb::RangeRequest request = rpc::prefix_request(etcd::ServiceKeys("/skydns").hosts());
  request.set_serializable(true);
  etcdserverpb::RangeResponse records;
  if (!client.call(rpc::kRange, request, &records, Wait::kUntilSilent).ok()) return {};
  etcd::ServiceListing listing("/skydns", {});
  for (const auto& pair : records.kvs()) listing.add(pair.key(), pair.value());
  std::map<std::pair<std::string, int64_t>, std::vector<std::string>> groups;
  for (const auto& [host, state] : listing.hosts()) {
    if (state == "lost" || host.certificate_expiry_s == 0) continue;
    groups[{host.group, host.certificate_expiry_s}].push_back(host.host_name + " (" + host.address +
                                                              ')');
  }
  std::vector<Expiry> found;
  for (const auto& [key, hosts] : groups) {
    std::string what =
        "the certificate of " + (key.first.empty() ? "the proxy" : "group " + key.first) + " on ";
    for (size_t i = 0; i < std::min(hosts.size(), kNamesShown); ++i)
      what += (i > 0 ? ", " : "") + hosts[i];
    if (hosts.size() > kNamesShown)
      what += " and " + std::to_string(hosts.size() - kNamesShown) + " more";
    found.push_back({escape_cell(what), static_cast<double>(key.second)});
  }
  return found;
}

std::vector<Expiry> own_expiries(const Credentials& tls) {
  std::vector<Expiry> found;
  if (tls.own != nullptr) {
    for (const tls::CertificateInfo& own : tls.own->identity->certificates) {
      found.push_back({"--cert (" + own.subject + ")", static_cast<double>(own.not_after_s)});
    }
  }
  if (tls.ca.empty()) return found;
  // A bundle may keep authorities that are no longer in use, so only its last expiry is certain
  // to matter.
  int64_t last_s = 0;
  const auto bundle = tls::readable_certificates(tls.ca, tls::CertificateSet::Role::kTrustAnchors);
  for (const auto& authority : bundle->certificates)
    last_s = std::max(last_s, authority.not_after_s);
  if (last_s != 0) found.push_back({"--cacert", static_cast<double>(last_s)});
  return found;
}

std::optional<Expiry> served_expiry(const std::string& endpoint) {
  const Result<net::Address> address = net::parse_address(endpoint);
  if (!address.ok() || address->kind != net::Address::Kind::kTcp) return std::nullopt;
  openssl::start();
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  if (!context) return std::nullopt;
  std::optional<std::time_t> earliest;
  SSL_CTX_set_cert_verify_callback(context.get(), note_expiry, &earliest);
  SSL_CTX_set_quiet_shutdown(context.get(), 1);  // the server may have hung up
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> connection(BIO_new_ssl_connect(context.get()),
                                                                 BIO_free_all);
  if (!connection) return std::nullopt;
  std::string host_and_port = address->to_string();
  BIO_ctrl(connection.get(), BIO_C_SET_CONNECT, 0, host_and_port.data());
  BIO_set_nbio(connection.get(), 1);
  const std::time_t deadline = std::time(nullptr) + kHandshakeSeconds;
  while (BIO_do_handshake(connection.get()) <= 0 && !earliest) {
    if (!BIO_should_retry(connection.get())) break;
    if (BIO_wait(connection.get(), deadline, kHandshakePollMs) <= 0) break;
  }
  ERR_clear_error();
  if (!earliest) return std::nullopt;
  return Expiry{"the certificate of " + endpoint, static_cast<double>(*earliest)};
}

}  // namespace gatehouse::ctl
