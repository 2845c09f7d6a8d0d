// Authorizer: whether a client may read a range out of a mirror. Only a member knows, so one is
// asked, with what the client itself came with.
//
// The question is a transaction that reads the range in the branch that is not taken: a member
// checks the permissions of both, and then has nothing to do but to tell its revision. So it costs
// the same for one key and for all of them, and its answer holds as of that revision.
//
//   a new watcher        asked after it has come, and linearizable
//   a serializable read  a yes counts for kValidMs, for all that is within its range; it is what
//                        the member knows by then, and needs no leader, as the read itself
//   a linearizable read  is not asked for: the member checks its proof (read_proof.h)
//
// A yes covers no key that has changed after its revision, because the permission may have been
// revoked in between. Only a Gatehouse member can show that it was not (etcd/access_grant.h). An
// anonymous client is asked for in the same way, because authentication may have been enabled.
//
// First it is asked whether the client may read the whole mirror, then the directory below each
// slash of the key, then what is wanted: the widest yes saves the most questions. What was refused
// is remembered only for not asking so widely again; it is nobody's answer.
//
// A serializable read whose permission has expired renews all that its token has in use, in one
// transaction. If that is refused, they are forgotten and asked for one by one.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/rpc/metadata.h"
#include "etcd/access_grant.h"
#include "etcd/key_range.h"
#include "proxy/api/permission_cache.h"
#include "proxy/mirror/mirror.h"
#include "proxy/upstream/questions.h"

namespace gatehouse::proxy::api {

struct PermissionQuestion;

// Whether the caller's metadata says who it is.
bool has_credentials(const rpc::Metadata& metadata);

// A TxnRequest that makes a member check the permission for `range`, and read nothing.
std::string encode_permission_check(const etcd::KeyRange& range, bool serializable);

// Whether a permission covers what `tree`, the store's at `revision`, has in `range`.
bool covers(PermittedAt permission, const mirror::Store& store, const mirror::Tree& tree,
            int64_t revision, const etcd::KeyRange& range, mirror::Store::Deletions deletions);

class Authorizer {
 public:
  // For so long, a client whose permission was revoked can still read the values that it could before.
  static constexpr uint64_t kValidMs = 1000;
  static constexpr uint64_t kNarrowMs = 60'000;
  static constexpr size_t kMaxDirectories = 4;

  class Waiter {
   public:
    // From a later turn, once. The caller may read the range as of this header's revision. If that is
    // 0, a member is to be asked for the range itself, and to refuse it in its own words.
    virtual void on_authorized(const etcd::ResponseHeader& header) = 0;
    // Instead of that, for a serializable read: no member answered, but a stale permission holds,
    // or the caller is anonymous.
    virtual void on_stale_permission() { on_authorized({}); }

   protected:
    Waiter();
    virtual ~Waiter();

    // Of the last answer. Empty from etcd.
    const etcd::AccessGrant& grant() const { return grant_; }

   private:
    friend class Authorizer;
    std::unique_ptr<PermissionQuestion> question_;
    etcd::AccessGrant grant_;
  };

  // All outlive it. Nobody waits when it is destroyed. `loans` receives the credentials that may
  // read automatic mirrors.
  Authorizer(upstream::Upstream& upstream, upstream::Questions& questions,
             mirror::Loans* loans = nullptr);
  // Null, the default, disables them.
  void set_stale_permissions(std::shared_ptr<StalePermissions> stale) { stale_ = std::move(stale); }

  // Whether a member has said yes a moment ago. `metadata` is the caller's.
  std::optional<PermittedAt> allows(const rpc::Metadata& metadata, const etcd::KeyRange& range);
  // Whether the members are known to be unavailable, and a stale permission holds.
  std::optional<PermittedAt> allows_in_outage(const rpc::Metadata& metadata,
                                              const mirror::Mirror& mirror,
                                              const etcd::KeyRange& range);
  std::optional<PermittedAt> stale_permission(const rpc::Metadata& metadata,
                                              const etcd::KeyRange& range);
  // `range` is within the mirror.
  void ask(const rpc::Metadata& metadata, const mirror::Mirror& mirror, const etcd::KeyRange& range,
           bool serializable, Waiter& waiter);
  void cancel(Waiter& waiter);

  // For proofs, which members check like any read.
  bool was_refused(const rpc::Metadata& metadata, const etcd::KeyRange& range);
  // Whether the reader of `range` is likely to be allowed the whole mirror.
  bool may_ask_for_all(const rpc::Metadata& metadata, const mirror::Mirror& mirror,
                       const etcd::KeyRange& range);
  void note_allowed(const rpc::Metadata& metadata, mirror::Mirror& mirror,
                    const etcd::KeyRange& range, PermittedAt at);
  void note_refused(const rpc::Metadata& metadata, const etcd::KeyRange& range, const Status& why);

 private:
  friend struct PermissionQuestion;

  bool is_worth_asking_widely(std::string_view credentials, const mirror::Mirror& mirror,
                              const etcd::KeyRange& range);
  void on_allowed(const rpc::Metadata& metadata, const etcd::KeyRange& range, PermittedAt at,
                  bool lend);
  // Without a range, the member has not said which of the caller's it refuses.
  void on_refused(std::string_view credentials, const std::optional<etcd::KeyRange>& range,
                  const Status& why);
  // Sets the widest range that has not been refused lately.
  void choose(PermissionQuestion& question);
  bool ask_renewal(PermissionQuestion& question);
  void send(PermissionQuestion& question, const std::string& request, bool alone);
  void ask_next(PermissionQuestion& question);
  void on_answer(PermissionQuestion& question, const upstream::Answer& answer);

  const upstream::Upstream& upstream_;
  env::Executor& executor_;
  mirror::Loans* const loans_;
  upstream::Questions& questions_;
  PermissionCache recent_;
  std::shared_ptr<StalePermissions> stale_;
};

}  // namespace gatehouse::proxy::api
