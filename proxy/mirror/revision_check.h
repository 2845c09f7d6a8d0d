// RevisionCheck: one request for the cluster's revision, shared by many feeds: a hundred mirrors
// cost the members no more than one.
//
// Thread: the upstream's loop. Destroy after the feeds, before the upstream.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "common/rpc/client.h"
#include "proxy/mirror/revision_question.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class RevisionCheck {
 public:
  class Listener {
   public:
    // A request is being sent. Its response is true as of now, or later.
    virtual void on_asking(const RevisionCheck& check) = 0;
    // That request has ended, with a RangeResponse or a failure.
    virtual void on_answer(const RevisionCheck& check, const rpc::CallResult& result,
                           std::string_view response) = 0;
    // The least revision that it shows; 0: none.
    virtual int64_t oldest_shown() const = 0;
    // The cluster does not show what is older than this any more.
    virtual void on_compacted(int64_t revision) = 0;

   protected:
    ~Listener() = default;
  };

  explicit RevisionCheck(upstream::Upstream& upstream) : upstream_(upstream) {}

  // No listener comes or goes in a callback.
  void add(Listener& listener) { listeners_.push_back(&listener); }
  void remove(Listener& listener) { std::erase(listeners_, &listener); }

  // Asks for all listeners. If a request is in flight, another one follows it.
  void ask(Caller caller);

 private:
  upstream::Upstream& upstream_;
  std::vector<Listener*> listeners_;
  std::unique_ptr<RevisionQuestion> question_;  // under way
  std::optional<Caller> next_;
};

}  // namespace gatehouse::mirror
