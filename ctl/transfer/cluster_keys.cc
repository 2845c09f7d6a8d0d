#include "ctl/transfer/cluster_keys.h"

#include "ctl/client/rpc.h"
#include "ctl/commands/kv.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {

etcdserverpb::RangeRequest range_of_key(const std::string& key, bool prefix) {
  etcdserverpb::RangeRequest range;
  range.set_key(key);
  if (prefix) prefix_range(*range.mutable_key(), *range.mutable_range_end());
  return range;
}

Result<etcdserverpb::RangeResponse> count_keys_at(Client& client, etcdserverpb::RangeRequest range,
                                                  int64_t revision) {
  range.set_count_only(true);
  range.set_revision(revision);
  etcdserverpb::RangeResponse response;
  GATEHOUSE_RETURN_IF_ERROR(client.call(rpc::kRange, range, &response));
  return response;
}

bool is_compacted(Client& client, const std::string& key, int64_t revision) {
  return etcd::errors::kCompacted.matches(
      count_keys_at(client, range_of_key(key, false), revision).status());
}

Result<etcdserverpb::StatusResponse> read_server_status(Client& client) {
  etcdserverpb::StatusRequest request;
  CHECK(request.ParseFromString(std::string(etcd::kStatusRequestWithHistory)));
  etcdserverpb::StatusResponse response;
  const Status status = client.call(rpc::kStatus, request, &response);
  // Some versions of etcd answer only root, and a gateway may offer only the KV service.
  if (status.code() != StatusCode::kPermissionDenied &&
      status.code() != StatusCode::kUnimplemented) {
    GATEHOUSE_RETURN_IF_ERROR(status.with_context("reading the cluster's history"));
  }
  return response;
}

Result<RunningCluster> describe_running_cluster(Client& client,
                                                const etcdserverpb::RangeRequest& range) {
  const auto current = count_keys_at(client, range, 0);
  GATEHOUSE_RETURN_IF_ERROR(current.status());
  const auto server = read_server_status(client);
  GATEHOUSE_RETURN_IF_ERROR(server.status());
  return RunningCluster{
      current->header().cluster_id(), current->header().revision(),
      etcd::history_of_status(server->SerializeAsString()).value_or(etcd::History())};
}

Status explain_read(const Status& status, int64_t revision, const char* if_compacted) {
  if (revision == 0) return status;
  const std::string name = "revision " + std::to_string(revision);
  if (!etcd::errors::kCompacted.matches(status)) return status.with_context(name);
  return {status.code(), name + " has been compacted; " + if_compacted};
}

KeyCursor::ReadPage read_from_cluster(Client& client, const char* if_compacted) {
  return [&client, if_compacted](const etcdserverpb::RangeRequest& request,
                                 etcdserverpb::RangeResponse& page) {
    return explain_read(client.call(rpc::kRange, request, &page, Wait::kUntilSilent),
                        request.revision(), if_compacted);
  };
}

}  // namespace gatehouse::ctl
