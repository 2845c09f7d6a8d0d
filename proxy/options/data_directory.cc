#include "proxy/options/data_directory.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <string_view>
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

// `to` appears only once it is complete and durable.
std::error_code copy_directory(const fs::path& from, const fs::path& to) {
  std::error_code error;
  const fs::path copy = to.string() + ".new";
  fs::remove_all(copy, error);
  if (!error) fs::copy(from, copy, fs::copy_options::recursive, error);
  ::sync();
  if (!error) fs::rename(copy, to, error);
  ::sync();
  return error;
}

std::error_code move_directory(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::rename(from, to, error);
  if (error != std::errc::cross_device_link) return error;
  error = copy_directory(from, to);
  if (!error) fs::remove_all(from, error);
  return error;
}

}  // namespace

std::string default_data_directory(const std::vector<net::Address>& listen_addresses) {
  const auto tcp =
      std::ranges::find(listen_addresses, net::Address::Kind::kTcp, &net::Address::kind);
  const net::Address& address = tcp != listen_addresses.end() ? *tcp : listen_addresses.front();
  // Only one proxy can have a port on any of these, and it may change between them.
  const std::set<std::string_view> usual = {"", "0.0.0.0", "::", "127.0.0.1", "localhost"};
  const bool port_suffices = tcp != listen_addresses.end() && usual.contains(address.host);
  return state_home() / "gatehouse-proxy" /
         (port_suffices ? std::to_string(address.port)
                        : codec::percent_encode(address.to_string(), "-_.:"));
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
    // If another proxy has left the link, both get the drains that they have shared so far.
    const fs::path target = fs::canonical(former, error);
    if (!error && fs::equivalent(target.parent_path(), fs::path(directory).parent_path(), error)) {
      error = copy_directory(target, directory);
    } else if (!error) {
      fs::create_directory_symlink(target, directory, error);
    }
  } else if (!error) {
    error = move_directory(former, directory);
    if (!error) fs::create_directory_symlink(directory, former, error);
  }
  if (!error) return {};
  return {StatusCode::kFailedPrecondition, "cannot move " + former + " to " + directory + ": " +
                                               error.message() + "; set --data-dir"};
}

}  // namespace gatehouse::proxy
