#include "common/tls/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "common/base/saved_text.h"
#include "common/base/unique_fd.h"
#include "common/env/whole_file.h"
#include "common/tls/mbedtls_compat.h"

namespace gatehouse::tls {
namespace {

Status file_error(const std::string& what, int error) {
  StatusCode code = StatusCode::kInternal;
  if (error == ENOENT || error == ENOTDIR) code = StatusCode::kNotFound;
  if (error == EACCES || error == EPERM) code = StatusCode::kPermissionDenied;
  return Status(code, what + ": " + std::generic_category().message(error));
}

// PEM in another encoding, or with other line ends, becomes what the library reads. DER stays.
std::string as_pem(std::string bytes) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  if (bytes.find(kBegin) != std::string::npos && bytes.find('\r') == std::string::npos)
    return bytes;
  Result<std::string> text = decode_saved_text(bytes);
  if (!text.ok() || text->find(kBegin) == std::string::npos) return bytes;
  wipe(bytes);
  std::string pem = with_unix_line_ends(*text);
  wipe(*text);
  return pem;
}

}  // namespace

Result<std::string> read_file(std::string_view option, const std::string& path) {
  const std::string what = "tls: " + std::string(option) + " " + path;
  // Not blocking: a named pipe in place of a file would otherwise hold the caller for ever.
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file.valid()) return file_error(what, errno);
  struct stat status {};
  if (::fstat(file.get(), &status) != 0) return file_error(what, errno);
  if (!S_ISREG(status.st_mode)) return invalid_argument(what + ": not a regular file");
  if (static_cast<uint64_t>(status.st_size) > kMaxFileBytes) {
    return invalid_argument(what + ": larger than " + std::to_string(kMaxFileBytes) + " bytes");
  }
  std::string bytes(static_cast<size_t>(status.st_size), '\0');
  size_t filled = 0;
  while (filled < bytes.size()) {
    const ssize_t got = ::read(file.get(), bytes.data() + filled, bytes.size() - filled);
    if (got < 0) {
      if (errno == EINTR) continue;
      const int error = errno;
      wipe(bytes);
      return file_error(what, error);
    }
    if (got == 0) break;  // it shrank meanwhile; what is left is judged by its parser
    filled += static_cast<size_t>(got);
  }
  bytes.resize(filled);
  if (bytes.empty()) return invalid_argument(what + ": the file is empty");
  return as_pem(std::move(bytes));
}

void wipe(std::string& secret) {
  mbedtls_platform_zeroize(secret.data(), secret.size());
  secret.clear();
}

Status write_file(const std::string& path, std::string_view bytes, unsigned mode) {
  const std::string temporary = path + ".tmp";
  GATEHOUSE_RETURN_IF_ERROR(env::write_new_file(temporary, bytes, mode).with_context("tls"));
  return env::rename_durably(temporary, path).with_context("tls");
}

}  // namespace gatehouse::tls
