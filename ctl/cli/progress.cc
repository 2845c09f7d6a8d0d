#include "ctl/cli/progress.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

namespace gatehouse::ctl {
namespace {

constexpr std::chrono::milliseconds kFirst{1000};
constexpr std::chrono::milliseconds kEvery{200};
constexpr uint64_t kWidth = 30;
constexpr std::chrono::milliseconds kLogEvery{5000};

std::mutex bar_mutex;
bool bar_visible = false;  // guarded by bar_mutex

}  // namespace

std::string bar_text(const std::string& title, uint64_t done, uint64_t total,
                     const std::string& unit, std::chrono::seconds elapsed) {
  std::string text = title + "  ";
  if (total > 0) {
    done = std::min(done, total);
    const uint64_t filled = done * kWidth / total;
    text += "[" + std::string(filled, '#') + std::string(kWidth - filled, ' ') + "]  " +
            std::to_string(done * 100 / total) + "%  " + std::to_string(done) + " / " +
            std::to_string(total) + " " + unit + "  ";
  }
  return text + std::to_string(elapsed.count()) + " s";
}

ProgressBar::ProgressBar(std::string title, uint64_t total, std::string unit, Where where)
    : title_(std::move(title)),
      unit_(std::move(unit)),
      terminal_(isatty(STDERR_FILENO) == 1),
      total_(total) {
  if (terminal_ || where == kAlsoInLogs) thread_ = std::thread([this] { run(); });
}

ProgressBar::~ProgressBar() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  end_.notify_one();
  thread_.join();
}

void ProgressBar::run() {
  const auto start = std::chrono::steady_clock::now();
  std::unique_lock lock(mutex_);
  for (auto pause = terminal_ ? kFirst : kLogEvery;
       !end_.wait_for(lock, pause, [this] { return ended_; });
       pause = terminal_ ? kEvery : kLogEvery) {
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
    const std::lock_guard drawing(bar_mutex);
    std::fprintf(stderr, terminal_ ? "\r%s\033[K" : "%s\n",
                 bar_text(title_, done_, total_, unit_, elapsed).c_str());
    bar_visible = terminal_;
  }
  const auto hidden = hide_progress(stderr);
}

std::unique_lock<std::mutex> hide_progress(std::FILE* stream) {
  static const bool kStdoutIsTerminal = isatty(STDOUT_FILENO) == 1;
  if (stream != stderr && !(stream == stdout && kStdoutIsTerminal)) return {};
  std::unique_lock lock(bar_mutex);
  if (std::exchange(bar_visible, false)) std::fputs("\r\033[K", stderr);
  return lock;
}

}  // namespace gatehouse::ctl
