// Backs up a simulated day of steady puts with the member's code, then times the restore of the
// whole day from its first snapshot, through a target that delays every request.
//
//   backup_restore [MEGABYTES=1000 [HOURS=24 [LATENCY_MS=30]]]
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <random>
#include <thread>

#include "common/codec/fixed.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "member/backup/reader/replayer.h"
#include "member/backup/state_hash.h"
#include "member/backup/writer/maintainer.h"
#include "member/backup/writer/snapshot_uploader.h"
#include "member/schema/meta.h"
#include "tests/member/backup/memory_target.h"

namespace gatehouse::backup {
namespace {

constexpr size_t kValueBytes = 1000;
constexpr uint64_t kKeys = 100'000;
constexpr uint64_t kHourMs = 3'600'000;

void require(const Status& status) { CHECK_MSG(status.ok(), status.message()); }

class Day final : public Source {
 public:
  // NOLINTNEXTLINE(bugprone-random-generator-seed): every run measures the same data
  Day(Target& target, const std::string& directory)
      : target_(target),
        directory_(directory),
        database_(*Database::open(directory + "/live", 0)) {}

  // Returns the hash of the final state.
  uint32_t run(uint64_t puts, uint64_t duration_ms) {
    Ages ages([this] { return clock_ms_; });
    LogShipper shipper(*this, buffer_, target_, {});
    Maintainer maintainer({}, *this, target_, ages, {});
    env::DiskFileSystem files;
    const auto empty = *backend::Backend::open(files, directory_ + "/empty", {});
    empty->writer().put(backend::Bucket::kMeta, schema::kConsistentIndex, schema::encode_number(1));
    empty->writer().end();
    SnapshotUploader uploader({.snapshot_interval = std::chrono::days(365)},
                              {*this, buffer_, target_, *empty, ages}, {});
    buffer_.append({1, index_, raft::EntryType::kNormal, raft::Payload("first")}, 1, now_ms());
    for (; clock_ms_ <= duration_ms; clock_ms_ += LogShipper::kStepMs) {
      while (index_ <= puts * clock_ms_ / duration_ms) put();
      require(shipper.step());
      require(uploader.upload_if_due(shipper.state(), maintainer.verdict()));
      require(maintainer.check_if_due(shipper.state(), uploader.latest().index));
      require(maintainer.tidy_if_due(/*in_charge=*/true));
      if (clock_ms_ % kHourMs == 0)
        std::fprintf(stderr, "hour %d\r", static_cast<int>(clock_ms_ / kHourMs));
    }
    require(shipper.flush());
    return database_->state_hash();
  }

  MemberState member() const override {
    return {
        .cluster_id = 1, .member_id = 1, .alone = true, .current = true, .applied_index = index_};
  }
  uint64_t now_ms() const override { return 1'700'000'000'000 + clock_ms_; }
  uint64_t steady_ms() const override { return clock_ms_; }
  void pause(uint64_t) override {}
  uint64_t random() override { return random_(); }
  Status catch_up() override { return {}; }
  Status commit_marker() override { return unavailable("not simulated"); }
  uint64_t configured_id() const override { return 0; }
  uint64_t changes_hash(int64_t after, int64_t last) const override {
    return hash_changes(*database_->view(), after, last);
  }

 private:
  void put() {
    std::string value;
    while (value.size() < kValueBytes) codec::append_little_endian(value, random());
    std::string body;
    codec::append_bytes_field(body, etcd::fields::PutRequest::kKey,
                              "key/" + std::to_string(random() % kKeys));
    codec::append_bytes_field(body, etcd::fields::PutRequest::kValue, value);
    const raft::Payload request =
        apply::make_payload({.kind = apply::Kind::kPut, .id = ++index_, .body = body});
    require(database_->apply({.decodes_like_etcd = 1}, {.index = index_, .request = request}));
    buffer_.append({1, index_, raft::EntryType::kNormal, request}, database_->revision(), now_ms());
  }

  Target& target_;
  const std::string directory_;
  const std::unique_ptr<Database> database_;
  LogBuffer buffer_;
  std::mt19937_64 random_;
  uint64_t index_ = 1;
  uint64_t clock_ms_ = 0;
};

void measure(uint64_t megabytes, uint64_t hours, uint64_t latency_ms,
             const std::string& directory) {
  MemoryTarget target;
  std::map<std::string, size_t> requests;
  const auto count = [&requests](const char* method) {
    ++requests[method];
    return Status();
  };
  target.before_put = [&](const std::string&) { return count("PUT"); };
  target.before_remove = [&](const std::string&) { return count("DELETE"); };
  target.before_read = [&](const std::string& path) {
    return count(target.objects.contains(path) ? "GET" : "LIST");
  };
  const uint32_t hash =
      Day(target, directory).run(megabytes * 1'000'000 / kValueBytes, hours * kHourMs);
  std::filesystem::remove(directory + "/live");
  for (const auto& [method, number] : requests)
    std::printf("writer's %s requests: %zu\n", method.c_str(), number);

  std::atomic<size_t> reads{0};
  target.before_read = [&](const std::string& path) {
    const size_t pages = path.ends_with("/log") ? 1 + target.objects.size() / 1000 : 1;
    reads += pages;
    std::this_thread::sleep_for(std::chrono::milliseconds(pages * latency_ms));
    return Status();
  };
  const auto start = std::chrono::steady_clock::now();
  const Generation generation = read_catalog(target)->at(0);
  Replayer replayer(target, generation, {.path = directory + "/restored"});
  const auto quiet = [](uint64_t, uint64_t) {};
  require(replayer.load(generation.snapshots.at(0), quiet));
  require(replayer.advance({}, quiet));
  require(replayer.database().commit());
  require(
      (*env::DiskFileSystem().open(directory + "/restored", env::OpenMode::kCreate))->sync_data());
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  const uint32_t restored = replayer.database().state_hash();
  CHECK(restored == hash);
  std::printf(
      "stored: %zu objects, %.0f MB\nrestore: %zu requests, %.1f s, %.1f s per GB of values\n",
      target.objects.size(), static_cast<double>(generation.bytes) / 1e6, reads.load(),
      took.count(), took.count() * 1000 / static_cast<double>(megabytes));
}

}  // namespace
}  // namespace gatehouse::backup

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape)
  const auto argument = [&](int i, uint64_t initial) -> uint64_t {
    return i < argc ? std::strtoull(argv[i], nullptr, 10) : initial;
  };
  const uint64_t megabytes = argument(1, 1000);
  const uint64_t hours = argument(2, 24);
  std::string directory = std::filesystem::temp_directory_path() / "gatehouse-restore-XXXXXX";
  if (megabytes == 0 || hours == 0 || mkdtemp(directory.data()) == nullptr) {
    std::fputs("usage: [TMPDIR=DIR] backup_restore [MEGABYTES [HOURS [LATENCY_MS]]]\n", stderr);
    return 2;
  }
  gatehouse::backup::measure(megabytes, hours, argument(3, 30), directory);
  std::filesystem::remove_all(directory);
}
