#include "proxy/options/data_directory.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "common/codec/percent.h"

namespace gatehouse::proxy {
namespace {

namespace fs = std::filesystem;

// Root has one place, whether sudo, a shell or a service manager has set HOME.
fs::path state_home() {
  const auto absolute = [](const char* path) { return path != nullptr && path[0] == '/'; };
  if (const char* state = std::getenv("XDG_STATE_HOME"); absolute(state)) return state;
  const char* const home = std::getenv("HOME");
  return ::geteuid() != 0 && absolute(home) ? fs::path(home) / ".local/state" : "/var/lib";
}

// The original is removed only once the copy is complete and durable.
std::error_code move_directory(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::rename(from, to, error);
  if (error != std::errc::cross_device_link) return error;
  const fs::path copy = to.string() + ".new";
  fs::remove_all(copy, error);
  if (!error) fs::copy(from, copy, fs::copy_options::recursive, error);
  ::sync();
  if (!error) fs::rename(copy, to, error);
  ::sync();
  if (!error) fs::remove_all(from, error);
  return error;
}

}  // namespace

std::string default_data_directory(const net::Address& listen_address) {
  const bool has_port = listen_address.kind == net::Address::Kind::kTcp;
  return state_home() / "gatehouse-proxy" /
         (has_port ? std::to_string(listen_address.port)
                   : codec::percent_encode(listen_address.to_string(), "-_."));
}

Status adopt_former_data_directory(const std::string& former, const std::string& directory) {
  std::error_code error;
  if (!fs::is_directory(former, error)) return {};
  const bool is_link = fs::is_symlink(former, error);
  if (fs::exists(directory, error)) {
    if (is_link || fs::equivalent(former, directory, error)) return {};
    return {StatusCode::kFailedPrecondition,
            "both " + fs::absolute(former, error).string() + " and " + directory +
                " exist; remove the outdated one, or choose one with --data-dir"};
  }
  fs::create_directories(fs::path(directory).parent_path(), error);
  if (!error && is_link) {
    const fs::path target = fs::canonical(former, error);
    if (!error) fs::create_directory_symlink(target, directory, error);
  } else if (!error) {
    error = move_directory(former, directory);
    if (!error) fs::create_directory_symlink(directory, former, error);
  }
  if (!error) return {};
  return {StatusCode::kFailedPrecondition, "cannot move " + former + " to " + directory + ": " +
                                               error.message() + "; set --data-dir"};
}

}  // namespace gatehouse::proxy
