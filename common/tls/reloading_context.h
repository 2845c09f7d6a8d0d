// ReloadingContext: the current Context of files that may be replaced while we run (renewed
// certificates, a new list of revoked ones). Sessions keep the Context they began with; new ones
// take current() in a server, which calls check_files() from time to time, and fresh() in a client.
//
// Any thread may call any function.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "common/base/file_state.h"
#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/tls/context.h"

namespace gatehouse::tls {

class ReloadingContext {
 public:
  // Told when fresh() has read changed files, or why it could not; on the thread that called it.
  using OnReload = std::function<void(const Status&)>;

  // The first load must succeed; errors as of Context.
  static Result<std::unique_ptr<ReloadingContext>> server(ServerOptions options);
  static Result<std::unique_ptr<ReloadingContext>> client(ClientOptions options,
                                                          OnReload on_reload = nullptr);
  // For who will hardly ever dial with TLS: nothing is read before the first check, and there is no
  // Context until one has succeeded. The system's roots alone take half a megabyte.
  static std::unique_ptr<ReloadingContext> deferred_client(ClientOptions options,
                                                           OnReload on_reload);

  std::shared_ptr<const Context> current() const;
  // current() after check_files(); an error only where there is no Context to go on with.
  Result<std::shared_ptr<const Context>> fresh() const;

  // Compares device, inode, size and modification time of every file with those of the last
  // attempt: one stat a file, cheap enough for every accepted connection, blocking as a local file
  // is. If any differs all are read anew. True: current() is a new Context. An error: they do not
  // load (a file is missing, or the key is not yet that of the certificate), current() stays as it
  // was; the error comes once, the next attempt is made when a file changes again.
  Result<bool> check_files() const;

 private:
  using Options = std::variant<ServerOptions, ClientOptions>;

  ReloadingContext(Options options, OnReload on_reload);

  static Result<std::unique_ptr<ReloadingContext>> open(Options options, OnReload on_reload);
  Result<std::shared_ptr<const Context>> load() const;
  std::vector<FileState> look() const;

  const Options options_;
  const std::vector<std::string> files_;
  const OnReload on_reload_;

  mutable Mutex check_mutex_;  // one check at a time; held while files are read
  mutable std::vector<FileState> seen_ GUARDED_BY(check_mutex_);  // by the last attempt

  mutable Mutex current_mutex_;  // held for a pointer copy only
  mutable std::shared_ptr<const Context> current_ GUARDED_BY(current_mutex_);
};

}  // namespace gatehouse::tls
