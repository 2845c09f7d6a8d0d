#include "proxy/mirror/disk_copy.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <set>
#include <utility>

namespace gatehouse::mirror {

namespace {

int64_t system_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

}  // namespace

CopyDirectory::CopyDirectory(env::FileSystem& files, std::string path, env::Executor& worker,
                             Clock clock, std::unique_ptr<env::File> lock)
    : files_(files),
      path_(std::move(path)),
      worker_(worker),
      clock_(clock ? std::move(clock) : system_ms),
      lock_(std::move(lock)) {}

Result<std::unique_ptr<CopyDirectory>> CopyDirectory::open(env::FileSystem& files, std::string path,
                                                           const std::vector<std::string>& prefixes,
                                                           env::Executor& worker, Clock clock,
                                                           bool lock_later) {
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files, path));
  Result<std::unique_ptr<env::File>> lock =
      files.open(env::join_path(path, "lock"), env::OpenMode::kCreate, 0600);
  if (!lock.ok()) return lock.status();
  const Status locked = (*lock)->try_lock(env::File::LockKind::kFlock);
  if (!locked.ok() && !lock_later) return locked;
  std::unique_ptr<CopyDirectory> directory(
      new CopyDirectory(files, std::move(path), worker, std::move(clock), *std::move(lock)));
  for (const std::string& prefix : prefixes) {
    directory->wanted_.insert(copy_path(directory->path_, prefix));
  }
  directory->locked_ = locked.ok();
  if (locked.ok()) GATEHOUSE_RETURN_IF_ERROR(directory->remove_unwanted());
  return directory;
}

Status CopyDirectory::remove_unwanted() const {
  const Result<std::vector<env::DirectoryEntry>> entries = files_.list(path_);
  if (!entries.ok()) return entries.status();
  for (const env::DirectoryEntry& entry : *entries) {
    const std::string file = env::join_path(path_, entry.name);
    if (!is_copy_name(entry.name) || wanted_.contains(file)) continue;
    GATEHOUSE_RETURN_IF_ERROR(files_.remove_file(file));
  }
  return Status();
}

bool CopyDirectory::acquire() {
  if (locked_ || !lock_) return locked_;
  locked_ = lock_->try_lock(env::File::LockKind::kFlock).ok();
  // The calling DiskCopy outlives this task. After a failure, the next start tries again.
  if (locked_) worker_.post([this] { static_cast<void>(remove_unwanted()); });
  return locked_;
}

void CopyDirectory::release() {
  for (DiskCopy* copy : copies_) copy->submit(copy->next_work(/*last=*/true));
  locked_ = false;
  worker_.post([lock = std::move(lock_)]() mutable { lock.reset(); });
}

DiskCopy::DiskCopy(Mirror& mirror, Feed& feed, CopyDirectory& directory, env::Executor& executor,
                   log::Logger logger, const Metrics& metrics, bool is_public)
    : mirror_(mirror),
      feed_(feed),
      directory_(directory),
      executor_(executor),
      logger_(std::move(logger)),
      metrics_(metrics),
      is_public_(is_public),
      path_(copy_path(directory.path(), mirror.prefix())),
      timer_(executor, [this] { look(); }),
      wake_(std::make_shared<Wake>(executor, [this] {
        if (!busy_ && must_remove()) look();
      })) {
  mirror_.listeners.add(wake_);
  directory_.copies_.push_back(this);
  const auto report =
      lifetime_.guard_on(executor_, [this](Result<Copy> copy) { on_read(std::move(copy)); });
  directory_.worker().post(
      [this, report] { report(read_copy(directory_.files(), path_, mirror_.prefix())); });
  timer_.arm(kLookMs);
}

DiskCopy::~DiskCopy() {
  mirror_.listeners.remove(wake_);
  std::erase(directory_.copies_, this);
  wake_->close();
  Work work = next_work(/*last=*/true);
  std::promise<Status> done;
  // Behind what it has of ours already, which refers to this object, too.
  directory_.worker().post([&] { done.set_value(work ? work() : Status()); });
  on_done(done.get_future().get());
}

void DiskCopy::on_done(const Status& status) {
  busy_ = false;
  if (status.ok()) return wake_->ring();
  there_ = true;  // a failed removal is repeated
  written_changes_ = 0;
  metrics_.copies_failed.add();
  LOG_WARN_LIMITED(logger_, "failed to save a mirror to disk", {"prefix", mirror_.prefix()},
                   {"error", status.message()});
}

void DiskCopy::on_read(Result<Copy> copy) {
  busy_ = false;
  wake_->ring();
  if (!copy.ok()) {
    there_ = copy.status().code() != StatusCode::kNotFound;
    if (!there_) {
      there_ = !directory_.locked_;  // the previous process may still write one
      return;
    }
    metrics_.copies_failed.add();
    LOG_WARN(logger_, "the mirror on disk cannot be used", {"prefix", mirror_.prefix()},
             {"error", copy.status().message()});
    return;
  }
  internal_only_ = copy->internal_only && is_public_;
  const int64_t age_ms = directory_.now_ms() - copy->time_ms;
  if (age_ms < 0) {
    LOG_WARN(logger_,
             "the mirror on disk cannot be used: its timestamp is from the future; check the clock",
             {"prefix", mirror_.prefix()}, {"ahead", std::chrono::milliseconds(-age_ms)});
    return;
  }
  LOG_INFO(logger_, "a mirror was read from disk as a fallback for outages",
           {"prefix", mirror_.prefix()}, {"revision", copy->revision},
           {"age", std::chrono::milliseconds(age_ms)});
  feed_.restore(*std::move(copy), static_cast<uint64_t>(age_ms));
}

void DiskCopy::look() {
  timer_.arm(kLookMs);
  if (!busy_) submit(next_work(/*last=*/false));
}

void DiskCopy::submit(Work work) {
  if (!work) return;
  busy_ = true;
  const auto report =
      lifetime_.guard_on(executor_, [this](const Status& status) { on_done(status); });
  directory_.worker().post([report, work = std::move(work)]() mutable { report(work()); });
}

bool DiskCopy::must_remove() const {
  const State state = mirror_.state();
  // A mirror that is too large is not checked, so authentication would go unnoticed.
  return there_ && (state == State::kDenied || (state == State::kGuarded && !internal_only_) ||
                    state == State::kTooLarge || histories_lost_ != feed_.histories_lost());
}

DiskCopy::Work DiskCopy::next_work(bool last) {
  if (!directory_.acquire()) return {};
  if (must_remove()) {
    next_write_ms_ = 0;
    there_ = false;
    written_changes_ = 0;
    return [this] {
      const Status removed = directory_.files().remove_file(path_);
      if (!removed.ok() && removed.code() != StatusCode::kNotFound) return removed;
      return directory_.files().sync_directory(directory_.path());
    };
  }
  const uint64_t now = executor_.now_ms();
  const State state = mirror_.state();
  const bool internal_only = is_public_ && state == State::kGuarded;
  if ((state != State::kServing && !internal_only) || (!last && now < next_write_ms_)) return {};
  if (std::exchange(internal_only_, internal_only) != internal_only) written_changes_ = 0;
  there_ = true;
  histories_lost_ = feed_.histories_lost();
  if (std::exchange(written_changes_, mirror_.changes()) == mirror_.changes()) {
    next_write_ms_ = now + kWriteMs;
    return [this, copy = current()] {
      return stamp_copy(directory_.files(), path_, copy.revision, copy.time_ms);
    };
  }
  next_write_ms_ = now + std::max(kWriteMs, mirror_.store.bytes() / kBytesPerMs);
  return [this, copy = current()] { return write_copy(directory_.files(), path_, copy); };
}

Copy DiskCopy::current() const {
  // The age first: what comes between makes the copy newer than it says.
  const int64_t age_ms = static_cast<int64_t>(executor_.now_ms()) - mirror_.fresh_ms();
  const std::shared_ptr<const View> view = mirror_.store.view();
  return {.prefix = mirror_.prefix(),
          .cluster_id = mirror_.cluster_id(),
          .member_id = mirror_.member_id(),
          .raft_term = mirror_.raft_term(),
          .version = mirror_.version(),
          .tree = view->tree,
          .revision = view->revision,
          .time_ms = directory_.now_ms() - age_ms,
          .history_id = mirror_.history_id(),
          .internal_only = internal_only_};
}

}  // namespace gatehouse::mirror
