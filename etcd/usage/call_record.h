// CallRecord: the accounting and the audit lines of one call. Private to this directory.
//
// A unary call is counted once, when it ends; a stream is counted message by message, and watch
// events once per turn. A call has one audit line, and a watch stream has one for each watch that
// it creates.
//
// Thread: the recorder's.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "etcd/access/password_attempt.h"
#include "etcd/usage/audit_entry.h"
#include "etcd/usage/recorder.h"

namespace gatehouse::usage {

class CallRecord {
 public:
  // `metadata` and `peer` are valid during every call except the destructor.
  CallRecord(Recorder& recorder, const MethodInfo& method, const rpc::Metadata& metadata,
             const env::PeerInfo& peer);
  ~CallRecord();  // an unfinished call was canceled
  CallRecord(const CallRecord&) = delete;
  CallRecord& operator=(const CallRecord&) = delete;

  void on_request(std::string_view message);
  void on_response(std::string_view message);
  // The next bytes of a large KV response.
  void on_response_part(std::string_view bytes);
  // Everything after the first of these is ignored.
  void on_finish(const Status& status);

 private:
  // A truncating string, which saves an allocation per name and call.
  class Name {
   public:
    Name& clear() {
      size_ = 0;
      return *this;
    }
    Name& append(std::string_view text) {
      size_ += text.copy(bytes_ + size_, kMaxNameBytes - size_);
      return *this;
    }
    std::string_view view() const { return {bytes_, size_}; }

   private:
    size_t size_ = 0;
    char bytes_[kMaxNameBytes];
  };

  struct Watches final : env::TurnEndHook {
    explicit Watches(CallRecord& owner) : call(owner) {}
    void on_turn_end() override { call.flush_events(); }

    struct Requested {
      std::string prefix;
      RequestDetails details;
    };
    std::list<Requested> requested;                      // creations are answered in order
    std::unordered_map<int64_t, std::string_view> open;  // prefixes by watch ID
    bool one_prefix = true;                              // all open watches have the same
    std::string_view event_prefix;  // of an open watch, while there are event_bytes
    size_t event_bytes = 0;         // sent, but not yet counted
    CallRecord& call;
  };

  TrafficNames names(std::string_view prefix) const {
    return {client_.view(), user_.view(), prefix};
  }
  void identify_again();
  void flush(std::string_view prefix);
  bool add_events(std::string_view message);
  void flush_events();
  void on_watch_response(std::string_view message);
  void read_outcome(std::string_view response);
  bool should_audit(const Status& status) const;
  void audit(const Status& status);
  void end(const Status& status);

  Recorder& recorder_;
  const MethodInfo& method_;
  const rpc::Metadata& metadata_;
  const env::PeerInfo& peer_;
  Category category_;
  bool requested_ = false;
  bool finished_ = false;
  etcd::PasswordAttempt attempt_;  // until the first response
  Counts pending_;
  std::string response_start_;         // of a response in parts, for the audit line
  std::string login_;                  // the user that Authenticate names
  std::unique_ptr<AuditEntry> entry_;  // null without an audit log
  std::unique_ptr<Watches> watches_;   // null for other methods
  Name client_;
  Name user_;
  Name prefix_;
};

}  // namespace gatehouse::usage
