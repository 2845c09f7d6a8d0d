// Verifier: proves, after every new connection to a member, that a mirror still follows the
// cluster's history, or finds that it does not.
//
// A HistoryCheck settles it with one read if any connection has survived. So does a member that
// reports the mirror's history ID and the digest of its keys. The ID alone would not show a reverted
// volume. Otherwise, as with etcd, the range is compared with the mirror pair by pair
// (keys/comparison.h). That costs as much as a reload, so it waits for a random delay, but watchers
// carry on if nothing differs.
//
// The same comparison follows if the Sources are not confirmed. They are checked in every proof,
// when a watch meets another history, and periodically.
//
// For a borrowed mirror, each step waits until a client lends its credentials.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "common/env/executor.h"
#include "proxy/keys/comparison.h"
#include "proxy/mirror/feed_context.h"
#include "proxy/mirror/history_check.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/mirror/prover.h"
#include "proxy/mirror/sources.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

// A random delay before listing the store's range again, so that proxies that reconnect together
// do not list together: up to one second, plus one for each MiB, and at most 15 seconds.
uint64_t reload_delay_ms(env::Entropy& entropy, const Store& store);

class Verifier final : private keys::Comparison::Owner {
 public:
  static constexpr uint64_t kRetryMs = 500;
  static constexpr uint64_t kSourceCheckMs = 10'000;

  class Owner {
   public:
    // A comparison is due. From now on, the store may only change by the events of a new watch.
    virtual void on_unproven() = 0;
    virtual void on_verified() = 0;
    // The ID that a member reported while the mirror was verified; 0 if there is none.
    virtual uint64_t proven_history() const = 0;
    // The range has to be listed again, after `delay_ms`. `replaced`: the mirror is known to be
    // wrong; otherwise its revision is compacted and cannot be compared.
    virtual void on_unverifiable(bool replaced, uint64_t delay_ms) = 0;
    // The history is the same, but the mirror is wrong.
    virtual void on_lost_event() = 0;

   protected:
    ~Owner() = default;
  };

  // For a mirror that has just been listed from the cluster `cluster_id`, over connections up to
  // `connection`. All outlive it. The owner may destroy it in on_unverifiable() and on_lost_event().
  Verifier(Mirror& mirror, FeedContext& context, Owner& owner, uint64_t cluster_id,
           uint64_t connection, Sources sources = {});

  // Starts a proof if one is needed and none is running.
  void verify();
  // Ends in Owner::on_verified(), or in a comparison.
  void check_sources();
  Sources& sources() { return sources_; }
  Prover& prover() { return prover_; }

  // Connections up to this one lead to the mirror's history (CallKind::max_connection).
  uint64_t connection() const { return connection_; }
  Position position() const { return {cluster_id_, mirror_.store.revision()}; }

 private:
  void begin_proof();
  void on_checked(HistoryCheck::Outcome outcome);
  void on_sources(const Status& status, std::string_view response);
  void check_digest();
  void schedule_comparison();
  void compare_values();
  void compare(keys::Comparison::Method method, Caller caller);
  void succeed();
  // keys::Comparison::Owner
  bool accepts_part(const etcd::ResponseHeader& header) override;
  void on_compared(keys::Comparison::Outcome outcome) override;

  Mirror& mirror_;
  FeedContext& context_;
  upstream::Upstream& upstream_;
  Owner& owner_;
  const uint64_t cluster_id_;
  uint64_t connection_;
  Sources sources_;
  Sources compared_sources_;
  bool must_compare_ = false;  // until a comparison has succeeded
  // What the running proof still needs from the check of the sources.
  enum class Awaited : uint8_t { kNothing, kSources, kHistory };
  Awaited awaited_ = Awaited::kNothing;
  std::shared_ptr<SourceQuery::Ticket> source_call_;

  // What the running proof covers.
  uint64_t proof_doubts_ = 0;
  uint64_t proof_connection_ = 0;
  std::optional<HistoryCheck> check_;
  std::optional<keys::Comparison> comparison_;  // of values if `must_compare_`, else of digests
  env::Timer retry_timer_;
  env::Timer compare_timer_;
  env::Timer source_timer_;
  Prover prover_{mirror_, context_, [this] { owner_.on_lost_event(); }};
};

}  // namespace gatehouse::mirror
