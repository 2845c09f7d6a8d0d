#include "tests/sim/system/bucket.h"

#include <utility>

namespace gatehouse::system_sim {
namespace {

class MemoryTarget final : public backup::Target {
 public:
  explicit MemoryTarget(Bucket::Objects& objects) : objects_(objects) {}

  Status put(const std::string& path, std::string bytes) override {
    objects_[path] = std::move(bytes);
    return {};
  }

  Result<std::string> get(const std::string& path, size_t) override {
    const auto found = objects_.find(path);
    if (found == objects_.end()) return not_found(path);
    return found->second;
  }

  Result<backup::Listing> list(const std::string& directory,
                               const std::string& start_after) override {
    const std::string prefix = directory.empty() ? "" : directory + '/';
    backup::Listing listing;
    for (auto it = objects_.upper_bound(prefix + start_after);
         it != objects_.end() && it->first.starts_with(prefix); ++it) {
      const size_t slash = it->first.find('/', prefix.size());
      std::string name = it->first.substr(prefix.size(), slash - prefix.size());
      if (!listing.empty() && listing.back().name == name) continue;
      listing.push_back({std::move(name), slash != std::string::npos, it->second.size()});
    }
    return listing;
  }

  Status remove(const std::string& path) override {
    objects_.erase(path);
    return {};
  }

  void cancel() override {}

 private:
  Bucket::Objects& objects_;
};

}  // namespace

class Bucket::Connection final : public backup::Target {
 public:
  explicit Connection(Bucket& bucket)
      : bucket_(bucket), kernel_(bucket.kernel_), store_(bucket.objects_) {}

  Status put(const std::string& path, std::string bytes) override {
    GATEHOUSE_RETURN_IF_ERROR(transfer(bytes.size(), path.ends_with(".part")));
    if (bucket_.fault_ == Fault::kFull) return fail("full");
    kernel_.note(path, kernel_.scheduler().host());
    GATEHOUSE_RETURN_IF_ERROR(store_.put(path, std::move(bytes)));
    return maybe_fail("response lost");
  }

  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    GATEHOUSE_RETURN_IF_ERROR(transfer(expected_bytes));
    return store_.get(path, expected_bytes);
  }

  Result<backup::Listing> list(const std::string& directory,
                               const std::string& start_after) override {
    GATEHOUSE_RETURN_IF_ERROR(transfer(0));
    return store_.list(directory, start_after);
  }

  Status remove(const std::string& path) override {
    GATEHOUSE_RETURN_IF_ERROR(transfer(0));
    kernel_.note("remove " + path, kernel_.scheduler().host());
    kernel_.count("path/backup object removed");
    GATEHOUSE_RETURN_IF_ERROR(store_.remove(path));
    return maybe_fail("response lost");
  }

  void cancel() override {
    canceled_ = true;
    kernel_.scheduler().notify(this);
  }

 private:
  Status transfer(size_t bytes, bool part = false) {
    if (bucket_.fault_ == Fault::kNoCredentials) return fail("no credentials");
    const auto cut_off = [this] { return canceled_ || kernel_.scheduler().killed(); };
    const Fault fault =
        part && bucket_.fault_ == Fault::kStalledParts ? Fault::kStalled : bucket_.fault_;
    const uint64_t ms = fault == Fault::kStalled
                            ? backup::transfer_timeout_ms(bytes)
                            : kernel_.between(1, fault == Fault::kSlow ? 1500 : 20);
    if (!cut_off()) kernel_.scheduler().wait(this, kernel_.now_ms() + ms);
    if (cut_off()) return {StatusCode::kCanceled, "canceled"};
    if (fault == Fault::kSlow) kernel_.count("fault/backup target: slow request");
    return fault == Fault::kStalled ? fail("timeout") : maybe_fail("request lost");
  }

  Status maybe_fail(const std::string& why) {
    return bucket_.fault_ == Fault::kErrors && kernel_.one_in(6) ? fail(why) : Status();
  }

  Status fail(const std::string& why) {
    kernel_.count("fault/backup target: " + why);
    return unavailable(why);
  }

  Bucket& bucket_;
  Kernel& kernel_;
  MemoryTarget store_;
  bool canceled_ = false;
};

std::unique_ptr<backup::Target> Bucket::connect() { return std::make_unique<Connection>(*this); }

std::unique_ptr<backup::Target> Bucket::inspect(Objects& objects) {
  return std::make_unique<MemoryTarget>(objects);
}

}  // namespace gatehouse::system_sim
