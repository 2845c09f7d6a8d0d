#include "member/backup/reader/database.h"

#include "member/apply/decode.h"
#include "member/apply/supported.h"
#include "member/backup/clock.h"
#include "member/backup/state_hash.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kRequestsPerPublish = 256;
constexpr uint64_t kReplayTokenTtlMs = 1;

}  // namespace

Database::Database(const lease::Options& leases)
    : lessor_(leases, wall_clock_ms), users_(kReplayTokenTtlMs, wall_clock_ms) {}

Database::~Database() {
  if (store_) store_->publish();  // the store's destructor requires it
}

Result<std::unique_ptr<Database>> Database::open(const std::string& path,
                                                 int64_t minimum_lease_ttl) {
  lease::Options leases;
  leases.minimum_ttl = minimum_lease_ttl;
  std::unique_ptr<Database> database(new Database(leases));
  GATEHOUSE_RETURN_IF_ERROR(database->load(path));
  return database;
}

Status Database::load(const std::string& path) {
  backend::Options backend_options;
  backend_options.no_sync = true;
  auto backend = backend::Backend::open(files_, path, backend_options);
  GATEHOUSE_RETURN_IF_ERROR(backend.status());
  backend_ = *std::move(backend);
  const std::unique_ptr<backend::Reader> rows = backend_->read();
  GATEHOUSE_RETURN_IF_ERROR(users_.restore(*rows));
  GATEHOUSE_RETURN_IF_ERROR(cluster_.restore(*rows));
  GATEHOUSE_RETURN_IF_ERROR(lessor_.restore(*rows));
  GATEHOUSE_RETURN_IF_ERROR(alarms_.restore(*rows));

  mvcc::StoreOptions store_options;
  store_options.leases = &lessor_;
  // A replay is much faster than the original writes, and compaction has to keep up with it.
  store_options.compaction_batch = 50'000;
  store_options.compaction_sleep_ms = 0;
  auto store = mvcc::Store::open(*backend_, store_options);
  GATEHOUSE_RETURN_IF_ERROR(store.status());
  store_ = *std::move(store);
  applier_ = apply::make_applier({{*backend_, *store_, lessor_, alarms_, cluster_, users_}});
  return {};
}

Status Database::apply(const Header& segment, const Record& record) {
  std::optional<apply::Request> request = apply::parse_request(record.request.view());
  // v2 requests and member attributes describe the old cluster's members.
  if (!request || request->kind == apply::Kind::kClusterMemberAttrSet) return {};
  request->index = record.index;
  GATEHOUSE_RETURN_IF_ERROR(apply::check_supported(*request));
  if (segment.decodes_like_etcd == 0 && !apply::decodes_strictly(*request)) return {};
  request->dialect = segment.decodes_like_etcd == 0
                         ? apply::Dialect::kInherited
                         : apply::dialect_of_cluster(cluster_.members()->version);
  const apply::Outcome outcome = applier_->apply(*request);
  if (backend::is_damage(outcome.status)) return outcome.status;
  if (++applied_ % kRequestsPerPublish == 0) store_->publish();
  uncommitted_bytes_ += record.request.size();
  return uncommitted_bytes_ >= 2 * kChunkBytes ? commit() : Status();
}

Status Database::commit() {
  uncommitted_bytes_ = 0;
  store_->publish();
  return backend_->commit();
}

std::shared_ptr<const mvcc::View> Database::view() {
  store_->publish();
  return store_->view();
}

uint32_t Database::state_hash() {
  const std::shared_ptr<const mvcc::View> keys = view();
  return hash_state(*keys, *backend_->read());
}

Result<mvcc::HashResult> Database::hash_kv() {
  store_->publish();
  return store_->hash_kv(0);
}

}  // namespace gatehouse::backup
