#include "member/admin/members_page.h"

#include <string>
#include <utility>

#include "common/env/lifetime.h"
#include "etcd/access/credentials.h"
#include "etcd/transcode/envelope.h"
#include "etcd/ui/members.h"

namespace gatehouse::admin {

namespace {

class Statuses final : public http::StreamHandler {
 public:
  Statuses(http::ServerStream& stream, State& state) : stream_(stream), state_(state) {
    // Like the REST gateway, which the rest of the page uses, this ignores certificates.
    const std::string token = etcd::authorization_of(stream);
    state.member_statuses(
        token, lifetime_.guard(
                   [this](const Result<std::vector<MemberStatus>>& members) { answer(members); }));
  }
  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override { lifetime_.cancel(); }

 private:
  // Scripts of other origins have no business with it, as with the page.
  void answer(const Result<std::vector<MemberStatus>>& members) {
    if (!members.ok()) {
      web::Answer refusal;
      refusal.status = transcode::http_status(members.status().code());
      refusal.body = transcode::error_body(members.status());
      return web::send(stream_, refusal, web::Cors::none());
    }
    ui::MemberStatuses all;
    all.set_autopilot(state_.autopilot_json());
    for (const MemberStatus& member : *members) {
      if (member.json.ok()) {
        all.add(*member.json, member.history);
      } else {
        all.add_failure(member.id, member.json.status().message());
      }
    }
    web::send(stream_, all.answer(), web::Cors::none());
  }

  http::ServerStream& stream_;
  State& state_;
  env::Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_member_statuses(http::ServerStream& stream,
                                                           State& state) {
  return std::make_unique<Statuses>(stream, state);
}

}  // namespace gatehouse::admin
