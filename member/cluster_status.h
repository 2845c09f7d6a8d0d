// ClusterStatus: what all members say of themselves, for the page of one loop. This member is asked
// as the reader, by its own service, which decides whether the reader may know; then the others.
//
// Thread: the loop's.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/rpc/client.h"
#include "etcd/access/password_target.h"
#include "etcd/transcode/transcoder.h"
#include "member/admin/state.h"
#include "member/peers/statuses.h"

namespace gatehouse::member {

class ClusterStatus {
 public:
  // Asks the other members; any thread. The answer may come on another one.
  using AskPeers = std::function<void(PeerStatuses::Done)>;

  // All that is referred to outlives it.
  ClusterStatus(env::Executor& executor, etcd::PasswordTarget& own,
                const transcode::Transcoder& transcoder, AskPeers ask_peers);
  ~ClusterStatus();  // nobody hears anything any more

  // As admin::State::member_statuses.
  void ask(const std::string& token, admin::State::StatusesDone done);

 private:
  struct Question;
  using Questions = std::list<std::unique_ptr<Question>>;

  void on_own(Questions::iterator question, const rpc::CallResult& result,
              std::string_view response);
  void on_peers(Questions::iterator question, const std::vector<PeerStatus>& peers);
  Result<std::string> json(std::string_view response) const;

  env::Executor& executor_;
  etcd::PasswordTarget& own_;
  const transcode::Transcoder& transcoder_;
  const AskPeers ask_peers_;
  Questions questions_;
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::member
