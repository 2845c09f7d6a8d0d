#include "member/autopilot/control_store.h"

#include <memory>
#include <span>
#include <utility>

#include "common/env/replace_file.h"

namespace gatehouse::autopilot {

namespace {

constexpr std::string_view kControlFile = ".autopilot";
constexpr size_t kMaxControlBytes = size_t{64} << 10;

Result<Control> read_control(env::FileSystem& files, const std::string& path) {
  const auto file = files.open(path, env::OpenMode::kRead);
  if (file.status().code() == StatusCode::kNotFound) return Control();
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string bytes(kMaxControlBytes, 0);
  const Result<size_t> size = (*file)->read_at(0, std::as_writable_bytes(std::span(bytes)));
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  bytes.resize(*size);
  if (std::optional<Control> control = decode_control(bytes)) return *std::move(control);
  return Status(StatusCode::kDataLoss, path + " is damaged");
}

Status write_control(env::FileSystem& files, const std::string& directory, const Control& control) {
  return env::replace_file(files, env::join_path(directory, kControlFile), encode_control(control));
}

}  // namespace

ControlStore::ControlStore(env::Executor& executor, env::BackgroundPool& background,
                           env::FileSystem& files, const std::string& data_directory,
                           log::Logger logger)
    : executor_(executor),
      background_(background),
      files_(files),
      directory_(env::join_path(data_directory, "member")),
      logger_(std::move(logger)) {
  const Result<Control> stored = read_control(files_, env::join_path(directory_, kControlFile));
  if (stored.ok()) {
    durable_ = *stored;
    merge(durable_);
  } else {
    LOG_WARN(logger_, "cannot read the autopilot's state; taking it from the other members",
             {"error", stored.status().message()});
  }
}

void ControlStore::merge(const Control& other) {
  const bool was_paused = current_.paused();
  current_ = merged(current_, other);
  if (current_.paused() != was_paused) {
    LOG_INFO(logger_, was_paused ? "autopilot is resumed" : "autopilot is paused");
  }
  save();
}

void ControlStore::save() {
  if (saving_ || includes(durable_, current_)) return;
  saving_ = true;
  const auto status = std::make_shared<Status>();
  background_.run(
      executor_,
      [&files = files_, directory = directory_, control = current_, status] {
        *status = write_control(files, directory, control);
      },
      lifetime_.guard([this, control = current_, status] {
        saving_ = false;
        if (!status->ok()) {
          LOG_WARN_LIMITED(logger_, "cannot save the autopilot's state",
                           {"error", status->message()});
          return;
        }
        durable_ = control;
        save();
      }));
}

}  // namespace gatehouse::autopilot
