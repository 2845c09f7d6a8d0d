#include "common/loop/child_processes.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/base/unique_fd.h"
#include "common/env/init_process.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

constexpr size_t kKeptOutputBytes = 400;
constexpr size_t kPipeBytes = size_t{64} * 1024;  // what a pipe holds
constexpr uint64_t kReapAgainMs = 100;
constexpr uint64_t kExitPollMs = 10;

std::vector<char*> environment_of_children() {
  std::vector<char*> variables;
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string_view variable = *each;
    const bool ours = variable.starts_with("GATEHOUSE_") || variable.starts_with("DAEMON_ARGS=") ||
                      variable.starts_with("NOTIFY_SOCKET=") || variable.starts_with("WATCHDOG_");
    if (!ours) variables.push_back(*each);
  }
  variables.push_back(nullptr);
  return variables;
}

Result<pid_t> spawn(std::vector<std::string> words, int output, bool discard_errors) {
  std::vector<char*> argv(words.size() + 1);
  std::transform(words.begin(), words.end(), argv.begin(), [](auto& word) { return word.data(); });

  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  if (discard_errors) {
    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  } else {
    posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  }
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);

  // Loop threads block all signals and ignore SIGPIPE; a child would inherit both.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);

  int error = 0;
  const pid_t pid = env::spawn_reserved_child([&] {
    pid_t child = 0;
    error = posix_spawnp(&child, argv.front(), &files, &attributes, argv.data(),
                         environment_of_children().data());
    return error == 0 ? child : 0;
  });
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error != 0) return uv_status("", -error);
  return pid;
}

}  // namespace

class ChildProcesses::Child final : public env::RunningCommand {
 public:
  Child(ChildProcesses& parent, const std::vector<std::string>& words, uint64_t timeout_ms,
        std::string* captured, Done done)
      : parent_(parent),
        program_(words.front()),
        captured_(captured),
        done_(std::move(done)),
        timer_(parent.loop_, [this] { finish(failure_); }),
        exit_poll_(parent.loop_, [this] { on_exit(); }) {
    const Status started = start(words);
    failure_ =
        started.ok() ? "killed after " + std::to_string(timeout_ms) + " ms" : started.message();
    timer_.arm(started.ok() ? timeout_ms : 0);
  }
  ~Child() override { abandon(); }

 private:
  Status start(const std::vector<std::string>& words) {
    if (parent_.unreaped_.size() >= kMaxUnreaped) {
      return unavailable("not started: too many killed commands have not exited");
    }
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return uv_status("pipe", -errno);
    pipe_.reset(ends[0]);
    const UniqueFd childs_end(ends[1]);
    const Result<pid_t> pid = spawn(words, childs_end.get(), captured_ != nullptr);
    if (!pid.ok()) return pid.status();
    pid_ = *pid;
    pidfd_.reset(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
    output_watcher_.emplace(parent_.loop_, pipe_.get(), [this](int) { read_output(); });
    output_watcher_->watch(UV_READABLE);
    // Linux before 5.3 has no pidfd_open, and some containers forbid it.
    if (!pidfd_.valid()) {
      exit_poll_.arm(kExitPollMs);
      return Status();
    }
    // Not the end of the pipe: a daemon that the command has started may hold that open.
    exit_watcher_.emplace(parent_.loop_, pidfd_.get(), [this](int) { on_exit(); });
    exit_watcher_->watch(UV_READABLE);
    return Status();
  }

  // Does not block: libuv has made the pipe's end non-blocking.
  void read_output() {
    char piece[kPipeBytes];
    const ssize_t got = ::read(pipe_.get(), piece, sizeof(piece));
    if (got == 0) output_watcher_.reset();
    if (got <= 0) return;
    if (captured_ != nullptr) return capture({piece, static_cast<size_t>(got)});
    output_.append(piece, static_cast<size_t>(got));
    output_.erase(0, output_.size() - std::min(output_.size(), kKeptOutputBytes));
  }

  bool overflowed() const { return captured_ != nullptr && captured_->size() > kMaxCapturedBytes; }

  void capture(std::string_view piece) {
    captured_->append(piece);
    if (!overflowed()) return;
    failure_ = "printed more than " + std::to_string(kMaxCapturedBytes) + " bytes";
    output_watcher_.reset();
    timer_.arm(0);
  }

  void on_exit() {
    int state = 0;
    const pid_t ended = ::waitpid(pid_, &state, WNOHANG);
    if (ended == 0) return exit_poll_.arm(kExitPollMs);
    const int error = errno;
    env::release_child(std::exchange(pid_, 0));
    if (ended < 0) return finish(uv_status("waitpid", -error).message());
    read_output();
    if (overflowed()) return finish(failure_);
    output_watcher_.reset();
    parent_.keep_draining(std::move(pipe_));
    if (WIFSIGNALED(state)) return finish("ended by signal " + std::to_string(WTERMSIG(state)));
    finish(WEXITSTATUS(state) == 0 ? "" : "exit code " + std::to_string(WEXITSTATUS(state)));
  }

  // `failure` is "" for a success.
  void finish(const std::string& failure) {
    abandon();
    std::replace_if(
        output_.begin(), output_.end(), [](unsigned char c) { return c < ' '; }, ' ');
    output_.erase(output_.find_last_not_of(' ') + 1);
    Done done = std::move(done_);
    if (failure.empty()) return done(Status());
    done(unavailable(program_ + ": " + failure + (output_.empty() ? "" : ": " + output_)));
  }

  void abandon() {
    timer_.cancel();
    exit_poll_.cancel();
    output_watcher_.reset();
    exit_watcher_.reset();
    if (pid_ == 0) return;
    ::kill(-pid_, SIGKILL);
    env::release_child(pid_);
    parent_.unreaped_.push_back(std::exchange(pid_, 0));
    parent_.reap();
  }

  ChildProcesses& parent_;
  const std::string program_;
  std::string* const captured_;  // null unless started by capture()
  Done done_;
  pid_t pid_ = 0;  // 0: none, or reaped
  UniqueFd pipe_;
  UniqueFd pidfd_;
  std::optional<PollWatcher> output_watcher_;
  std::optional<PollWatcher> exit_watcher_;
  std::string output_;   // its end
  std::string failure_;  // what the timer reports
  env::Timer timer_;
  env::Timer exit_poll_;
};

ChildProcesses::ChildProcesses(EventLoop& loop)
    : loop_(loop), reap_timer_(loop, [this] { reap(); }) {}

std::unique_ptr<env::RunningCommand> ChildProcesses::run(const std::vector<std::string>& words,
                                                         uint64_t timeout_ms, Done done) {
  CHECK(!words.empty());
  return std::make_unique<Child>(*this, words, timeout_ms, nullptr, std::move(done));
}

std::unique_ptr<env::RunningCommand> ChildProcesses::capture(const std::vector<std::string>& words,
                                                             uint64_t timeout_ms,
                                                             std::string& output, Done done) {
  CHECK(!words.empty());
  return std::make_unique<Child>(*this, words, timeout_ms, &output, std::move(done));
}

void ChildProcesses::keep_draining(UniqueFd pipe) {
  inherited_pipes_.push_back(std::move(pipe));
  reap();
  if (inherited_pipes_.size() > kMaxInheritedPipes)
    inherited_pipes_.erase(inherited_pipes_.begin());
}

void ChildProcesses::reap() {
  std::erase_if(inherited_pipes_, [](const UniqueFd& pipe) {
    char discarded[kPipeBytes];
    return ::read(pipe.get(), discarded, sizeof(discarded)) == 0;
  });
  std::erase_if(unreaped_, [](pid_t pid) { return ::waitpid(pid, nullptr, WNOHANG) != 0; });
  if (!unreaped_.empty() || !inherited_pipes_.empty()) reap_timer_.arm(kReapAgainMs);
}

}  // namespace gatehouse::loop
