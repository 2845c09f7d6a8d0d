#include "etcd/v2keys/cluster.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/hex.h"
#include "common/codec/json_value.h"
#include "common/codec/json_writer.h"
#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/v2keys/conversation.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

namespace {

using etcdserverpb::Member;
using etcdserverpb::MemberListRequest;
using etcdserverpb::MemberListResponse;

constexpr std::string_view kMembers = "/v2/members";

web::Answer json_answer(int status, std::string body) {
  web::Answer answer;
  answer.status = status;
  answer.body = std::move(body);
  return answer;
}

web::Answer message(int status, std::string_view text) {
  codec::JsonWriter json;
  return json_answer(status, json.begin_object().field("message", text).end_object().take());
}

// A proxy's address has no scheme in the list of members: it is the one that the client has come
// by.
std::string with_scheme(const std::string& url, bool tls) {
  return url.find("://") != std::string::npos ? url : (tls ? "https://" : "http://") + url;
}

std::string member_text(const Member& member) {
  codec::JsonWriter json;
  json.begin_object().field("id", to_hex(member.id())).field("name", member.name());
  json.key("peerURLs").begin_array();
  for (const std::string& url : member.peerurls()) json.value(url);
  json.end_array().key("clientURLs").begin_array();
  for (const std::string& url : member.clienturls()) json.value(url);
  return json.end_array().end_object().take();
}

// {"peerURLs":["http://10.0.0.10:2380"]}; nothing where it has none, or is no JSON.
std::vector<std::string> read_peer_urls(std::string_view json) {
  const auto body = codec::JsonValue::parse_object(std::string(json));
  if (!body.ok()) return {};
  std::vector<std::string> urls;
  for (const codec::JsonValue& url : (*body)["peerURLs"].elements()) {
    if (!url.is_string()) return {};
    urls.push_back(url.text());
  }
  return urls;
}

class ClusterRequest final : public http::StreamHandler {
 public:
  ClusterRequest(Service& service, http::ServerStream& stream, std::string path)
      : service_(service), stream_(stream), path_(std::move(path)) {}

  void on_body(std::string_view bytes) override {
    stream_.consumed(bytes.size());
    if (body_.size() <= kMaxBodyBytes) body_.append(bytes);
  }

  void on_end(const http::Headers&) override {
    const std::string& method = stream_.request().method;
    const std::string_view id = std::string_view(path_).substr(path_.rfind('/') + 1);
    if (path_ == "/v2/machines") return list([this](const auto& all) { answer(machines(all)); });
    if (path_ == "/v2/stats/self") return tell_self();
    if (path_ == "/v2/members/leader") return tell_leader();
    if (method == "GET") return list([this](const auto& all) { answer(members(all)); });
    if (method == "POST") return add();
    const auto number = parse_hex(id);
    if (!number) return answer(message(404, "No such member: " + std::string(id)));
    id_ = *number;
    if (method == "DELETE") return remove();
    update();
  }

  void on_abort(const http::Abort&) override { caller_.cancel(); }

 private:
  static constexpr size_t kMaxBodyBytes = size_t{64} << 10;

  void answer(const web::Answer& with) { web::send(stream_, with, service_.cors()); }

  template <typename Response, typename Message, typename Then>
  void call(client::Method<Message, Response> method, const Message& request, Then then) {
    caller_.call(method.path, rpc::serialize_message(request),
                 [this, then = std::move(then)](const rpc::CallResult& result,
                                                std::string_view bytes) mutable {
                   Response response;
                   const Status status =
                       result.status.ok() ? rpc::parse_message(bytes, response) : result.status;
                   if (!status.ok()) return answer(refusal(status));
                   then(std::as_const(response));
                 });
  }

  web::Answer refusal(const Status& status) const {
    const std::string& text = status.message();
    const auto says = [&](std::string_view words) { return text.find(words) != std::string::npos; };
    if (says("member not found")) return message(404, "No such member: " + to_hex(id_));
    if (says("Peer URLs already exists")) return message(409, "membership: peerURL exists");
    // IDs are made of the URLs and the second.
    if (says("member ID already exist")) return message(409, "membership: ID exists");
    if (error_of(status).code == ErrorCode::kUnauthorized) {
      return message(401, "Insufficient credentials");
    }
    if (status.code() == StatusCode::kInvalidArgument) return message(400, text);
    return message(500, text);
  }

  template <typename Then>
  void list(Then then) {
    call(client::kMemberList, MemberListRequest(),
         [this, then = std::move(then)](const MemberListResponse& listed) {
           MemberListResponse all = listed;
           for (Member& member : *all.mutable_members()) {
             for (std::string& url : *member.mutable_clienturls()) {
               url = with_scheme(url, stream_.peer().tls);
             }
           }
           then(std::as_const(all));
         });
  }

  static web::Answer machines(const MemberListResponse& all) {
    // A proxy stands for all members.
    std::vector<std::string> urls;
    for (const Member& member : all.members()) {
      for (const std::string& url : member.clienturls()) {
        if (std::find(urls.begin(), urls.end(), url) == urls.end()) urls.push_back(url);
      }
    }
    web::Answer answer;
    answer.content_type = "text/plain; charset=utf-8";
    for (const std::string& url : urls) {
      if (!answer.body.empty()) answer.body += ", ";
      answer.body += url;
    }
    return answer;
  }

  static web::Answer members(const MemberListResponse& all) {
    codec::JsonWriter json;
    json.begin_object().key("members").begin_array();
    for (const Member& member : all.members()) json.raw(member_text(member));
    return json_answer(200, json.end_array().end_object().take() + "\n");
  }

  // The answer for one member of the list and the status of the one that answers.
  template <typename Then>
  void with_status(Then then) {
    using etcdserverpb::StatusResponse;
    call(client::kStatus, etcdserverpb::StatusRequest(),
         [this, then = std::move(then)](const StatusResponse& status) {
           list([then, status](const MemberListResponse& all) { then(status, all); });
         });
  }

  void tell_leader() {
    with_status([this](const auto& status, const MemberListResponse& all) {
      for (const Member& member : all.members()) {
        if (member.id() == status.leader())
          return answer(json_answer(200, member_text(member) + "\n"));
      }
      answer(message(503, "During election"));
    });
  }

  void tell_self() {
    with_status([this](const auto& status, const MemberListResponse& all) {
      const uint64_t id = status.header().member_id();
      std::string name;
      for (const Member& member : all.members()) {
        if (member.id() == id) name = member.name();
      }
      codec::JsonWriter json;
      json.begin_object().field("name", name).field("id", to_hex(id));
      json.field("state", id == status.leader() ? "StateLeader" : "StateFollower");
      json.key("leaderInfo").begin_object().field("leader", to_hex(status.leader()));
      answer(json_answer(200, json.end_object().end_object().take()));
    });
  }

  // Nothing where the body has been refused.
  std::optional<std::vector<std::string>> peer_urls() {
    const std::string_view type = stream_.request().headers.get("content-type").value_or("");
    if (type.substr(0, type.find(';')) != "application/json") {
      answer(message(415, "Bad Content-Type " + std::string(type) + ", accept application/json"));
      return std::nullopt;
    }
    std::vector<std::string> urls = read_peer_urls(body_);
    if (!urls.empty()) return urls;
    answer(message(400, "the body must be {\"peerURLs\":[\"http://host:2380\"]}"));
    return std::nullopt;
  }

  void add() {
    const auto urls = peer_urls();
    if (!urls) return;
    etcdserverpb::MemberAddRequest request;
    request.mutable_peerurls()->Assign(urls->begin(), urls->end());
    call(client::kMemberAdd, request,
         [this](const auto& done) { answer(json_answer(201, member_text(done.member()) + "\n")); });
  }

  void update() {
    const auto urls = peer_urls();
    if (!urls) return;
    etcdserverpb::MemberUpdateRequest request;
    request.set_id(id_);
    request.mutable_peerurls()->Assign(urls->begin(), urls->end());
    call(client::kMemberUpdate, request, [this](const auto&) { answer(done()); });
  }

  void remove() {
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(id_);
    call(client::kMemberRemove, request, [this](const auto&) { answer(done()); });
  }

  static web::Answer done() {
    web::Answer answer = json_answer(204, "");
    answer.content_type = "";
    return answer;
  }

  Service& service_;
  http::ServerStream& stream_;
  const std::string path_;
  std::string body_;
  uint64_t id_ = 0;  // of the member in the path
  etcd::HttpCaller caller_ = service_.caller(stream_);
};

std::string_view methods_for(std::string_view path) {
  if (path == "/v2/machines") return "GET,HEAD";
  if (path == kMembers) return "GET,POST,DELETE,PUT";
  if (path == "/v2/members/leader" || path == "/v2/stats/self") return "GET";
  if (path.starts_with("/v2/members/")) return "DELETE,PUT";
  return "";
}

bool allows(std::string_view methods, std::string_view method) {
  const size_t at = methods.find(method);
  return at != std::string_view::npos && !method.empty() &&
         (at + method.size() == methods.size() || methods[at + method.size()] == ',');
}

}  // namespace

std::unique_ptr<http::StreamHandler> start_cluster(Service& service, http::ServerStream& stream,
                                                   std::string_view path) {
  const std::string_view methods = methods_for(path);
  if (methods.empty()) return nullptr;
  const std::string& method = stream.request().method;
  if (!allows(path == kMembers ? "GET,POST" : methods, method)) {
    web::Answer answer = web::text_error(405, "Method Not Allowed");
    answer.headers.add("allow", methods);
    return web::answer_now(stream, answer, service.cors());
  }
  return std::make_unique<ClusterRequest>(service, stream, std::string(path));
}

}  // namespace gatehouse::v2keys
