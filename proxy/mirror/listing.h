// Listing: a key range read whole from the members, page by page, all of it at the revision of the
// first page. A page may take any time while it arrives. If a later page breaks off, it is requested
// again, as long as a connection is left that leads to the same history.
//
// Thread: the upstream's loop. Destroyed early it is never heard of again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/rpc/client.h"
#include "etcd/client/pager.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/keys.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class Listing final {
 public:
  static constexpr uint64_t kMaxSilenceMs = 10'000;
  static constexpr int kMaxPageAttempts = 3;

  // Never called before the constructor has returned. May destroy the listing in any of these.
  class Owner {
   public:
    // A page has come, with its ResponseHeader. `bytes` are there by now, `to_come` is what the
    // count of keys makes expect. Returns false when it has destroyed the listing.
    virtual bool on_page(std::string_view header, size_t bytes, size_t to_come) = 0;
    // The end: all that was there at `revision`, which was the newest at `asked_ms` or later.
    virtual void on_listed(Tree keys, int64_t revision, uint64_t asked_ms) = 0;
    // The other end.
    virtual void on_list_failed(const Status& why) = 0;

   protected:
    ~Owner() = default;
  };

  // The upstream and the owner outlive it. With `max_bytes`, it starts
  // small, and a page that would exceed them is not read but reported with an empty header.
  Listing(KeyRange range, upstream::Upstream& upstream, Caller caller, Owner& owner,
          size_t max_bytes = SIZE_MAX);

  const Caller& caller() const { return caller_; }
  // All pages came over connections up to this one, so that they are of one history.
  uint64_t connection() const { return connection_; }

 private:
  void ask_page(int attempt = 1);
  void on_response(std::string_view response);

  client::Pager pager_;
  upstream::Upstream& upstream_;
  const Caller caller_;
  Owner& owner_;
  std::unique_ptr<rpc::ClientCall> call_;
  const uint64_t asked_ms_;
  const size_t max_bytes_;
  Tree keys_;
  size_t bytes_ = 0;
  uint64_t connection_ = upstream::kAnyConnection;
};

}  // namespace gatehouse::mirror
