// Voucher: issues credentials for the clients that only a certificate identifies.
//
//   ticket  carries the user's name within the proxy, wherever another client has a token. It never
//           changes or expires, so it can be stored and compared. A MAC with a random key of this
//           voucher keeps clients from making one. It must not leave the process
//   token   a JWT signed with the members' key. It is valid for five minutes, and only until users
//           or roles change
//
// One for all loops. Threads: any.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/rpc/metadata.h"
#include "common/tls/web_signature.h"

namespace gatehouse::identity {

class Voucher {
 public:
  struct Options {
    std::string algorithm = "RS256";  // of --auth-token=jwt,sign-method=… at the members
    std::string key_file;             // its private key; "": nobody is vouched for
  };
  // Seconds since 1970.
  using Clock = std::function<int64_t()>;

  static Result<std::unique_ptr<Voucher>> open(const Options& options, Clock now);

  std::string ticket_for(std::string_view user) const;
  // Empty unless this voucher has issued the ticket.
  std::optional<std::string> user_of(std::string_view ticket) const;
  // The same for the credentials that identify a call.
  std::optional<std::string> caller_of(const rpc::Metadata& metadata) const;
  // Includes the copies that the REST gateway makes under other names.
  static void remove_tickets(rpc::Metadata& metadata);

  // Takes milliseconds when the user is a new one, or the revision. Empty where the key is not good
  // for the algorithm.
  std::string token_for(const std::string& user);
  // A token of any revision; not cached.
  std::string sign(const std::string& user, uint64_t revision) const;
  const std::string& key_file() const { return options_.key_file; }

  // Of users and roles, as the members have them: tokens hold it.
  uint64_t revision() const { return revision_.load(std::memory_order_relaxed); }
  void set_revision(uint64_t revision) { revision_.store(revision, std::memory_order_relaxed); }

 private:
  static constexpr int64_t kLifeS = 300;  // a token is used for half of it
  static constexpr size_t kMaxTokens = 4096;

  struct Token {
    std::string text;
    uint64_t revision = 0;
    int64_t ends_s = 0;
  };

  Voucher(Options options, std::unique_ptr<tls::WebSignature> signature, Clock now);

  std::string compute_ticket(std::string_view user) const;

  const Options options_;
  const std::unique_ptr<tls::WebSignature> signature_;
  const Clock now_;
  const std::string ticket_key_;
  std::atomic<uint64_t> revision_{1};  // that of a new cluster; 0 would mean "no user"
  mutable Mutex mutex_;
  // By user. Computing them would add a tenth to the cost of a forwarded request.
  mutable std::map<std::string, std::string, std::less<>> tickets_ GUARDED_BY(mutex_);
  std::unordered_map<std::string, Token> tokens_ GUARDED_BY(mutex_);  // by user
};

}  // namespace gatehouse::identity
