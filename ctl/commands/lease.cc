#include "common/base/hex.h"
#include "common/base/text_list.h"
#include "common/codec/base64.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/json.h"
#include "ctl/client/lease_renewer.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"
#include "ctl/commands/kv.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

Exit lease_argument(const std::string& word, int64_t& id) {
  const Status status = parse_lease(word, id);
  if (status.ok()) return {};
  return bad_arguments("bad lease ID arg (" + status.message() + "), expecting ID in Hex");
}

std::string lease_id_text(int64_t id) { return to_hex(static_cast<uint64_t>(id), 16); }

// Go's lease responses have the header's fields among their own, and only those reach protobuf.
JsonWriter& begin_with_header(JsonWriter& json, const pb::ResponseHeader& header) {
  write_fields(json.begin_object(), header);
  return json;
}

Exit print_keep_alive(Output& out, const pb::LeaseKeepAliveResponse& response) {
  return emit(out, response.header(),
              {.simple =
                   [&](Output&) {
                     out.line("lease " + lease_id_text(response.id()) + " keepalived with TTL(" +
                              std::to_string(response.ttl()) + ")");
                   },
               .fields =
                   [&](Output&) {
                     out.header_fields(response.header());
                     out.lease_field("ID", response.id());
                     out.field("TTL", response.ttl());
                   },
               .json =
                   [&] {
                     JsonWriter json;
                     begin_with_header(json, response.header());
                     json.field("ID", response.id()).field("TTL", response.ttl());
                     return json.end_object().take();
                   }});
}

std::string key_list_text(const pb::LeaseTimeToLiveResponse& response) {
  return "[" + join_with(response.keys(), " ") + "]";
}

std::string time_to_live_json(const pb::LeaseTimeToLiveResponse& response) {
  JsonWriter json;
  begin_with_header(json, response.header());
  json.field("id", response.id()).field("ttl", response.ttl());
  json.field("granted-ttl", response.grantedttl()).key("keys");
  if (response.keys().empty()) return json.null().end_object().take();
  json.begin_array();
  for (const std::string& key : response.keys()) json.value(codec::base64_encode(key));
  return json.end_array().end_object().take();
}

}  // namespace

Exit run_lease_grant(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("lease grant command needs TTL argument");
  int64_t ttl = 0;
  const Status status = parse_int(in.words[0], 10, ttl);
  if (!status.ok()) return bad_arguments("bad TTL (" + status.message() + ")");
  CTL_RETURN_IF_FAILED(in.connect());
  pb::LeaseGrantRequest request;
  request.set_ttl(ttl);
  pb::LeaseGrantResponse response;
  const Status granted = in.client().call(rpc::kLeaseGrant, request, &response);
  if (!granted.ok()) return {kExitError, "failed to grant lease (" + granted.message() + ")"};
  return emit(in.out, response.header(),
              {.simple =
                   [&](Output& out) {
                     out.line("lease " + lease_id_text(response.id()) + " granted with TTL(" +
                              std::to_string(response.ttl()) + "s)");
                   },
               .fields =
                   [&](Output& out) {
                     out.header_fields(response.header());
                     out.lease_field("ID", response.id());
                     out.field("TTL", response.ttl());
                   },
               .json =
                   [&] {
                     JsonWriter json;
                     begin_with_header(json, response.header());
                     json.field("ID", response.id()).field("TTL", response.ttl());
                     return json.field("Error", response.error()).end_object().take();
                   }});
}

Exit run_lease_revoke(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("lease revoke command needs 1 argument");
  pb::LeaseRevokeRequest request;
  int64_t id = 0;
  CTL_RETURN_IF_FAILED(lease_argument(in.words[0], id));
  CTL_RETURN_IF_FAILED(in.connect());
  request.set_id(id);
  pb::LeaseRevokeResponse response;
  const Status status = in.client().call(rpc::kLeaseRevoke, request, &response);
  if (!status.ok()) return {kExitError, "failed to revoke lease (" + status.message() + ")"};
  return emit(in.out, response,
              {.simple = [&](Output& out) { out.line("lease " + lease_id_text(id) + " revoked"); },
               .fields = [&](Output& out) { out.header_fields(response.header()); }});
}

Exit run_lease_timetolive(Invocation& in) {
  if (in.words.size() != 1)
    return bad_arguments("lease timetolive command needs lease ID as argument");
  pb::LeaseTimeToLiveRequest request;
  int64_t id = 0;
  CTL_RETURN_IF_FAILED(lease_argument(in.words[0], id));
  CTL_RETURN_IF_FAILED(in.connect());
  request.set_id(id);
  request.set_keys(in.flags.boolean("keys"));
  pb::LeaseTimeToLiveResponse response;
  const Status status = in.client().call(rpc::kLeaseTimeToLive, request, &response, Wait::kForever);
  if (!status.ok()) return failed(status, kExitBadConnection);
  const bool expired = response.grantedttl() == 0 && response.ttl() == -1;
  return emit(in.out, response.header(),
              {.simple =
                   [&](Output& out) {
                     std::string text = "lease " + lease_id_text(response.id());
                     if (expired) return out.line(text + " already expired");
                     text += " granted with TTL(" + std::to_string(response.grantedttl()) +
                             "s), remaining(" + std::to_string(response.ttl()) + "s)";
                     if (request.keys()) text += ", attached keys(" + key_list_text(response) + ")";
                     out.line(text);
                   },
               .fields =
                   [&](Output& out) {
                     out.header_fields(response.header());
                     out.lease_field("ID", response.id());
                     out.field("TTL", response.ttl());
                     out.field("GrantedTTL", response.grantedttl());
                     for (const std::string& key : response.keys()) out.text_field("Key", key);
                   },
               .json = [&] { return time_to_live_json(response); }});
}

Exit run_lease_list(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.connect());
  pb::LeaseLeasesResponse response;
  const Status status = in.client().call(rpc::kLeaseLeases, {}, &response, Wait::kForever);
  if (!status.ok()) return failed(status, kExitBadConnection);
  return emit(in.out, response.header(),
              {.simple =
                   [&](Output& out) {
                     out.line("found " + std::to_string(response.leases_size()) + " leases");
                     for (const pb::LeaseStatus& lease : response.leases()) {
                       out.line(lease_id_text(lease.id()));
                     }
                   },
               .fields =
                   [&](Output& out) {
                     out.header_fields(response.header());
                     for (const pb::LeaseStatus& lease : response.leases()) {
                       out.lease_field("ID", lease.id());
                     }
                   },
               .json =
                   [&] {
                     JsonWriter json;
                     begin_with_header(json, response.header()).key("leases").begin_array();
                     for (const pb::LeaseStatus& lease : response.leases()) {
                       json.begin_object().field("id", lease.id()).end_object();
                     }
                     return json.end_array().end_object().take();
                   }});
}

Exit run_lease_keep_alive(Invocation& in) {
  if (in.words.size() != 1) {
    return bad_arguments("lease keep-alive command needs lease ID as argument");
  }
  int64_t id = 0;
  CTL_RETURN_IF_FAILED(lease_argument(in.words[0], id));
  CTL_RETURN_IF_FAILED(in.connect());
  const bool once = in.flags.boolean("once");
  LeaseRenewer renewer(in.client(), id);
  while (true) {
    const Result<pb::LeaseKeepAliveResponse> response = renewer.next();
    if (!once && etcd::errors::kLeaseNotFound.matches(response.status())) break;
    if (!response.ok()) return failed(response.status(), kExitBadConnection);
    CTL_RETURN_IF_FAILED(print_keep_alive(in.out, *response));
    if (once) return {};
    in.out.flush();
  }
  in.out.line("lease " + lease_id_text(id) + " expired or revoked.");
  return {};
}

}  // namespace gatehouse::ctl
