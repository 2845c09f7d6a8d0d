#include "common/config/mistakes.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "common/base/redact.h"

namespace gatehouse::config {

namespace fs = std::filesystem;

Mistakes::Mistakes(const Settings& settings, std::vector<Mistake> found)
    : settings_(&settings), all_(std::move(found)) {
  for (const Mistake& mistake : all_) unread_.insert(mistake.option);
  unread_.erase("");
}

void Mistakes::add(std::string_view option, std::string text) {
  if (is_unread(option)) return;
  text = redact_urls_in(std::move(text));
  const std::string& line = option.empty() ? "" : settings_->line_of(option);
  all_.push_back({std::string(option), line.empty() ? std::move(text) : line + ": " + text});
}

void Mistakes::add(std::string_view option, const Status& status) {
  if (!status.ok()) add(option, status.message());
}

Mistakes Mistakes::of_item(const Settings& item, const std::string& place) const {
  Mistakes mistakes(item);
  const std::string prefix = place + ".";
  for (const std::string& option : unread_) {
    if (option.starts_with(prefix)) mistakes.unread_.insert(option.substr(prefix.size()));
  }
  return mistakes;
}

void Mistakes::append(const Mistakes& item) {
  for (const Mistake& mistake : item.all_) all_.push_back({"", mistake.text});
}

Status check_directory(const std::string& path) {
  std::error_code error;
  const fs::file_status status = fs::status(path, error);
  if (status.type() == fs::file_type::not_found || status.type() == fs::file_type::directory) {
    return Status();
  }
  return invalid_argument(path + ": " + (error ? error.message() : "is not a directory"));
}

Status check_log_output(const std::string& output) {
  if (output == "default" || output == "stderr" || output == "stdout") return Status();
  const fs::path file(output);
  const fs::path directory = file.has_parent_path() ? file.parent_path() : fs::path(".");
  std::error_code error;
  if (!fs::is_directory(directory, error)) {
    return invalid_argument(output + ": there is no directory " + directory.string());
  }
  if (fs::is_directory(file, error)) return invalid_argument(output + ": is a directory");
  return Status();
}

Exit check_result(std::string_view what, const std::vector<Mistake>& mistakes,
                  const std::vector<std::string>& warnings) {
  Exit exit{.code = mistakes.empty() ? 0 : 1, .to_stderr = false, .text = ""};
  std::set<std::string_view> reported;
  for (const Mistake& mistake : mistakes) {
    if (reported.insert(mistake.text).second) exit.text += mistake.text + "\n";
  }
  if (mistakes.empty()) exit.text = std::string(what) + " is right\n";
  exit.warnings = warnings;
  return exit;
}

}  // namespace gatehouse::config
