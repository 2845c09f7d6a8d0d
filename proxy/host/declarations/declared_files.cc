#include "proxy/host/declarations/declared_files.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "common/base/text_list.h"
#include "common/config/config.h"
#include "common/tls/context.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {

namespace {

bool has_known_ending(const std::filesystem::path& path) {
  const std::string ending = dns::fold(path.extension().string());
  return ending == ".yaml" || ending == ".yml" || ending == ".json";
}

// What editors, package managers and operators call a file that is not meant to apply.
bool is_set_aside(const std::filesystem::path& path) {
  constexpr std::array kEndings = {".bak", ".disabled", ".dist", ".example", ".new",
                                   ".off", ".old",      ".orig", ".sample",  ".tmp"};
  const std::string name = path.filename();
  const std::string ending = dns::fold(path.extension().string());
  return name.ends_with('~') || name.ends_with('#') || contains(kEndings, ending) ||
         (has_known_ending(path.stem()) && ending != ".txt");
}

// In the order in which the first of two entries for the same thing holds.
// `problem` is empty unless the directory exists and cannot be listed.
std::vector<std::string> paths_of(const Sources& sources, std::string& problem) {
  std::vector<std::string> paths;
  std::error_code error;
  if (!sources.directory.empty()) {
    std::filesystem::directory_iterator entry(sources.directory, error);
    for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
      const std::filesystem::path& path = entry->path();
      if (path.filename().string().starts_with('.')) continue;
      std::error_code ignored;
      if (has_known_ending(path) || (!is_set_aside(path) && entry->is_regular_file(ignored))) {
        paths.push_back(path.string());
      }
    }
  }
  // Without permission to search the directory, the names are visible but the files are not.
  if (!error && !paths.empty())
    static_cast<void>(std::filesystem::symlink_status(paths.front(), error));
  const bool unreadable = error && error != std::errc::no_such_file_or_directory;
  problem =
      unreadable ? "--services-dir: cannot read " + sources.directory + ": " + error.message() : "";
  if (unreadable) paths.clear();
  std::sort(paths.begin(), paths.end());
  if (!sources.config_file.empty()) paths.insert(paths.begin(), sources.config_file);
  return paths;
}

// Headers may hold secrets, which must not be copied into the data directory.
bool has_headers(const DeclaredFile::Entry& entry) {
  return std::ranges::any_of(entry.service.checks,
                             [](const CheckOptions& check) { return !check.headers.empty(); });
}

bool has_entries(const DeclaredFile& file) {
  return !file.entries.empty() || !file.templates.empty();
}

bool is_misnamed(const std::string& path, const Sources& sources) {
  return path != sources.config_file && !has_known_ending(path);
}

// Declares nothing. Other files, such as the sources of templates, may be in the directory too.
DeclaredFile read_misnamed(const std::string& path, const Sources& sources) {
  const Result<DeclaredFile> file =
      read_declarations(path, sources.host_name, /*has_options=*/false, /*dry_run=*/true);
  if (!file.ok() || !has_entries(*file)) return {};
  return {.mistakes = {path + " is ignored because its name does not end in .yaml, .yml or .json"}};
}

Result<DeclaredFile> read_file(const std::string& path, const Sources& sources) {
  if (is_misnamed(path, sources)) return read_misnamed(path, sources);
  return read_declarations(path, sources.host_name, /*has_options=*/path == sources.config_file,
                           sources.dry_run);
}

// Of all files together: their services, and what two of them have in common.
class Union {
 public:
  void add(const DeclaredFile& file) {
    for (const DeclaredFile::Entry& entry : file.entries) {
      const auto [first, is_new] = declared.places.emplace(entry.service.id(), entry.place);
      if (is_new) {
        declared.services.push_back(entry.service);
      } else {
        mistakes.push_back(entry.place + ": services: " + entry.service.name + " is declared at " +
                           first->second + " already; set a different instance name for each");
      }
    }
    for (const DeclaredFile::Template& entry : file.templates) {
      const auto [first, is_new] = declared.places.emplace(entry.file.destination, entry.place);
      if (is_new) {
        declared.templates.push_back(entry.file);
      } else {
        mistakes.push_back(entry.place + ": templates: " + entry.file.destination +
                           " is the destination of " + first->second + " already");
      }
    }
  }

  Declared declared;
  std::vector<std::string> mistakes;
};

}  // namespace

std::optional<std::string> drain_of(const Drains& drains, const Declaration& service) {
  auto drain = drains.find(service.id());
  if (drain == drains.end()) drain = drains.find(kWholeHost);
  if (drain == drains.end()) return std::nullopt;
  return drain->second;
}

Declared read_declared(const Sources& sources) {
  std::vector<std::string> mistakes;
  if (!sources.directory.empty() && !file_state(sources.directory).exists()) {
    mistakes.push_back("--services-dir: " + sources.directory + " does not exist");
  }
  std::string problem;
  const std::vector<std::string> paths = paths_of(sources, problem);
  if (!problem.empty()) mistakes.push_back(problem);
  Union all;
  for (const std::string& path : paths) {
    Result<DeclaredFile> file = read_file(path, sources);
    if (file.ok()) {
      std::move(file->mistakes.begin(), file->mistakes.end(), std::back_inserter(mistakes));
      all.add(*file);
    } else if (path != sources.config_file) {  // of which the reader of the options says it
      mistakes.push_back(file.status().message());
    }
  }
  std::move(all.mistakes.begin(), all.mistakes.end(), std::back_inserter(mistakes));
  all.declared.rejected = std::move(mistakes);
  return std::move(all.declared);
}

std::vector<std::string> find_mistakes(
    const Sources& sources,
    const std::function<Status(const TemplateDeclaration&)>& check_template) {
  const Declared declared = read_declared(sources);
  std::vector<std::string> mistakes = declared.rejected;
  const auto note = [&](const std::string& id, const char* key, const Status& status) {
    if (status.ok()) return;
    mistakes.push_back(status.with_context(key).with_context(declared.places.at(id)).message());
  };
  for (const Declaration& service : declared.services) {
    for (const CheckOptions& check : service.checks) {
      if (!check.tls) continue;
      note(service.id(), "services", tls::Context::client(check.tls->client_options()).status());
    }
  }
  for (const TemplateDeclaration& each : declared.templates) {
    note(each.destination, "templates", check_template(each));
  }
  return mistakes;
}

DeclaredFiles::DeclaredFiles(env::Executor& executor, Sources sources, log::Logger logger,
                             OnChange on_change, std::string copies)
    : sources_(std::move(sources)),
      logger_(std::move(logger)),
      on_change_(std::move(on_change)),
      last_valid_(std::move(copies)),
      timer_(executor, [this] { look(); }) {
  std::error_code error;
  if (!sources_.directory.empty()) {
    static_cast<void>(std::filesystem::directory_iterator(sources_.directory, error));
  }
  if (error == std::errc::no_such_file_or_directory) {
    LOG_INFO(logger_, "--services-dir does not exist; it is read once it is created",
             {"directory", sources_.directory});
  }
  std::vector<std::string> paths = scan();
  for (const std::string& name : last_valid_.names()) {
    const std::string path = (std::filesystem::path(sources_.directory) / name).string();
    const DeclaredFile former = last_valid(path);
    for (const DeclaredFile::Entry& entry : former.entries) {
      if (entry.service.keep_s != 0) removed_.push_back(entry.service);
    }
    if (!directory_error_.empty()) paths.push_back(path);
    if (std::ranges::count(paths, path) == 0) last_valid_.remove(name);
  }
  for (const std::string& path : paths) {
    File& file = files_[path];
    file.seen = file_state(path);
    read(path, file);
    for (const DeclaredFile::Entry& entry : file.content.entries) {
      std::erase(removed_, entry.service);
    }
  }
  report();
  if (sources_.any()) timer_.arm(kLookMs);
}

void DeclaredFiles::when_current(std::function<void()> next) {
  if (after_next_scan_.empty() && after_two_scans_.empty() && is_current()) return next();
  after_two_scans_.push_back(std::move(next));
}

bool DeclaredFiles::is_current() const {
  std::string problem;
  const std::vector<std::string> listed = paths_of(sources_, problem);
  if (!problem.empty()) return true;
  const std::set<std::string> paths(listed.begin(), listed.end());
  return paths.size() == files_.size() && std::ranges::all_of(files_, [&](const auto& file) {
           const FileState now = file_state(file.first);
           return paths.contains(file.first) && (now == file.second.read || !now.exists());
         });
}

std::vector<std::string> DeclaredFiles::scan() {
  std::string problem;
  std::vector<std::string> paths = paths_of(sources_, problem);
  if (std::exchange(directory_error_, problem) != problem && !problem.empty()) {
    LOG_ERROR(logger_, "cannot read --services-dir; keeping its previous declarations",
              {"directory", sources_.directory}, {"error", problem});
  }
  if (problem.empty()) return paths;
  for (const auto& [path, file] : files_) {
    if (path != sources_.config_file) paths.push_back(path);
  }
  return paths;
}

void DeclaredFiles::look() {
  timer_.arm(kLookMs);
  const std::string error_before = directory_error_;
  const std::vector<std::string> paths = scan();
  bool changed = directory_error_ != error_before;
  // A renamed file is read at its second scan, so its old name stays for as long.
  const bool has_new =
      std::ranges::any_of(paths, [this](const auto& path) { return !files_.contains(path); });
  for (auto file = files_.begin(); file != files_.end();) {
    const bool missing = std::ranges::count(paths, file->first) == 0;
    const bool missed_before = std::exchange(file->second.missing, missing);
    if (!missing || (has_new && !missed_before)) {
      ++file;
      continue;
    }
    last_valid_.remove(file->first);
    file = files_.erase(file);
    changed = true;
  }
  for (const std::string& path : paths) {
    File& file = files_[path];
    // Not while it is being written: only what has not changed since the last look.
    const FileState now = file_state(path);
    const bool at_rest = std::exchange(file.seen, now) == now;
    if (!at_rest || now == file.read || !now.exists()) continue;
    read(path, file);
    changed = true;
  }
  if (changed) report();
  const auto advance = [this] {
    for (const auto& next : std::exchange(after_next_scan_, std::exchange(after_two_scans_, {}))) {
      next();
    }
  };
  advance();
  if (!after_next_scan_.empty() && is_current()) advance();
}

void DeclaredFiles::read(const std::string& path, File& file) {
  const bool first = !has_entries(file.content);
  file.read = file.seen;
  if (is_misnamed(path, sources_)) {
    file.content = read_misnamed(path, sources_);
    for (const std::string& mistake : file.content.mistakes) {
      LOG_ERROR(logger_, "ignoring an invalid service entry", {"error", mistake});
    }
    return;
  }
  const bool has_options = path == sources_.config_file;
  const Result<env::WholeFile> bytes = env::read_whole_file(path, config::kMaxConfigFileBytes);
  Result<DeclaredFile> found = bytes.ok() ? parse_declarations(path, *bytes, sources_.host_name,
                                                               has_options, sources_.dry_run)
                                          : bytes.status();
  DeclaredFile content;
  if (found.ok()) {
    content = *std::move(found);
  } else {
    content.mistakes.push_back(found.status().message());
  }
  if (content.looks_truncated && content.mistakes.empty() &&
      (!first || has_entries(last_valid(path)))) {
    content.mistakes.push_back(path + " is empty; to declare nothing, write \"services: []\"");
  }
  for (const std::string& mistake : content.mistakes) {
    LOG_ERROR(logger_,
              first ? "ignoring an invalid service entry"
                    : "a changed services file is invalid; keeping its previous declarations",
              {"error", mistake});
  }
  for (const DeclaredFile::Entry& entry : content.entries) {
    const Status status = check_without_domain(entry.service.name, sources_.domain);
    if (status.ok()) continue;
    LOG_WARN(logger_, "the name of a service repeats the domain",
             {"error", status.with_context(entry.place).message()});
  }
  if (!has_options && content.mistakes.empty()) {
    if (std::ranges::any_of(content.entries, has_headers)) {
      last_valid_.remove(path);
    } else if (const Status saved = last_valid_.save(path, *bytes); !saved.ok()) {
      LOG_INFO_LIMITED(logger_, "cannot save a copy of a services file in --data-dir",
                       {"error", saved.message()});
    }
  } else if (!has_options && first) {
    add_last_valid(path, content);
  }
  if (first || content.mistakes.empty()) {
    file.content = std::move(content);
  } else {
    file.content.mistakes = std::move(content.mistakes);
  }
}

DeclaredFile DeclaredFiles::last_valid(const std::string& path) const {
  std::optional<env::WholeFile> copy = last_valid_.find(path);
  if (!copy) return {};
  const auto parse = [&] {
    return parse_declarations(path, *copy, sources_.host_name, /*has_options=*/false,
                              sources_.dry_run, /*saved=*/true);
  };
  Result<DeclaredFile> saved = parse();
  const std::string migrated = saved.ok() ? "" : migrate_saved_declarations(copy->bytes);
  // Up to 0.6.0, the end of the file also closed a quote.
  for (const char* closing : {"", "'", "\""}) {
    if (saved.ok()) break;
    copy->bytes = migrated + closing;
    saved = parse();
  }
  return saved.ok() ? *std::move(saved) : DeclaredFile();
}

void DeclaredFiles::add_last_valid(const std::string& path, DeclaredFile& content) const {
  const DeclaredFile saved = last_valid(path);
  if (!has_entries(saved)) return;
  Union valid;
  valid.add(content);
  for (const DeclaredFile::Entry& entry : saved.entries) {
    if (!valid.declared.places.contains(entry.service.id())) content.entries.push_back(entry);
  }
  for (const DeclaredFile::Template& entry : saved.templates) {
    if (!valid.declared.places.contains(entry.file.destination)) content.templates.push_back(entry);
  }
  LOG_WARN(logger_, "keeping the declarations that a services file had when it was last valid",
           {"file", path});
}

void DeclaredFiles::report() {
  Union all;
  if (!directory_error_.empty()) all.declared.rejected.push_back(directory_error_);
  for (const bool has_options : {true, false}) {
    for (const auto& [path, file] : files_) {
      if ((path == sources_.config_file) != has_options) continue;
      all.add(file.content);
      for (const std::string& mistake : file.content.mistakes)
        all.declared.rejected.push_back(mistake);
    }
  }
  for (const std::string& mistake : all.mistakes) {
    all.declared.rejected.push_back(mistake);
    LOG_ERROR(logger_, "ignoring an invalid service entry", {"error", mistake});
  }
  all.declared.removed = removed_;
  if (all.declared == reported_) return;
  reported_ = all.declared;
  on_change_(std::move(all.declared));
}

}  // namespace gatehouse::agent
