// Cluster: who the members are, and changing it.
#include "member/membership/cluster.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/membership/conf_change.h"
#include "member/membership/ids.h"
#include "member/membership/peer_urls.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

constexpr const char* kClusterService = "etcdserverpb.Cluster";

etcdserverpb::Member to_proto(const membership::Member& member) {
  etcdserverpb::Member message;
  message.set_id(member.id);
  message.set_name(member.name);
  for (const std::string& url : member.peer_urls) message.add_peerurls(url);
  for (const std::string& url : member.client_urls) message.add_clienturls(url);
  message.set_islearner(member.is_learner);
  return message;
}

template <typename Texts>
Result<std::vector<std::string>> requested_urls(const Texts& texts) {
  return membership::parse_requested_urls({texts.begin(), texts.end()});
}

// Appends all members as the field `number` of a response.
void append_members(const membership::Cluster& cluster, uint32_t number, std::string& fields) {
  const auto members = cluster.members();
  for (const auto& [id, member] : members->by_id) {
    codec::append_bytes_field(fields, number, to_proto(member).SerializeAsString());
  }
}

class MemberList final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::MemberListRequest message;
    if (!parse_or_fail(message)) return;
    with_history_ = request().ends_with(etcd::kStatusRequestWithHistory);
    message.linearizable() ? read_index() : on_readable();
  }
  void on_readable() override {
    std::string fields;
    append_members(context().cluster, etcd::fields::MemberListResponse::kMembers, fields);
    if (with_history_) etcd::append_status_history(fields, context().cluster.history());
    answer(0, fields);  // no revision: members have none
  }

  bool with_history_ = false;
};

// A change is checked here, agreed on, and answered when it was applied on this member.
class Change : public Unary {
 public:
  using Unary::Unary;

 protected:
  // After what is wrong with the request itself, as in etcd.
  void change(raftpb::ConfChange change) {
    const Status allowed = context().callers.check(call(), Access::kAdmin);
    if (!allowed.ok()) return fail(allowed);
    context().operations.change_membership(context().lane, std::move(change),
                                           std::string(token_of(call()).value_or("")),
                                           lifetime().guard([this](const Status& status) {
                                             if (!status.ok()) return fail(status);
                                             std::string fields;
                                             on_changed(fields);
                                             answer(0, fields);
                                           }));
  }
  virtual void on_changed(std::string& out) {
    append_members(context().cluster, etcd::fields::MemberRemoveResponse::kMembers, out);
  }
};

class MemberAdd final : public Change {
 public:
  using Change::Change;

 private:
  void run() override {
    etcdserverpb::MemberAddRequest message;
    if (!parse_or_fail(message)) return;
    Result<std::vector<std::string>> urls = requested_urls(message.peerurls());
    if (!urls.ok()) return fail(urls.status());
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    member_.id = membership::member_id(
        *urls, {}, std::chrono::duration_cast<std::chrono::seconds>(now).count());
    member_.peer_urls = std::move(*urls);
    member_.is_learner = message.islearner();
    change(membership::add_change(0, member_));
  }
  void on_changed(std::string& out) override {
    codec::append_bytes_field(out, etcd::fields::MemberAddResponse::kMember,
                              to_proto(member_).SerializeAsString());
    append_members(context().cluster, etcd::fields::MemberAddResponse::kMembers, out);
  }

  membership::Member member_;
};

class MemberRemove final : public Change {
 public:
  using Change::Change;

 private:
  void run() override {
    etcdserverpb::MemberRemoveRequest message;
    if (!parse_or_fail(message)) return;
    change(membership::remove_change(0, message.id()));
  }
};

class MemberUpdate final : public Change {
 public:
  using Change::Change;

 private:
  void run() override {
    etcdserverpb::MemberUpdateRequest message;
    if (!parse_or_fail(message)) return;
    // etcd keeps what it is given, and other members fall over it.
    const Result<std::vector<std::string>> urls = requested_urls(message.peerurls());
    if (!urls.ok()) return fail(urls.status());
    change(membership::update_change(0, message.id(), *urls));
  }
};

class MemberPromote final : public Change {
 public:
  using Change::Change;

 private:
  void run() override {
    etcdserverpb::MemberPromoteRequest message;
    if (!parse_or_fail(message)) return;
    change(membership::promote_change(0, message.id()));
  }
};

}  // namespace

void add_cluster(rpc::Server& server, Context& context) {
  add_method<MemberAdd>(server, context, kClusterService, "MemberAdd");
  add_method<MemberRemove>(server, context, kClusterService, "MemberRemove");
  add_method<MemberUpdate>(server, context, kClusterService, "MemberUpdate");
  add_method<MemberList>(server, context, kClusterService, "MemberList");
  add_method<MemberPromote>(server, context, kClusterService, "MemberPromote");
}

}  // namespace gatehouse::api
