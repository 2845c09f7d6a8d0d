// ReloadingContext: the current Context of files that may be replaced while we run (renewed
// certificates, a new list of revoked ones). Sessions keep the Context they began with; new ones
// take current() in a server, which calls check_files() from time to time, and fresh() in a client.
// Only new CAs and CRLs also apply to established sessions; see Session::on_revocation().
//
// Any thread may call any function.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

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
  ~ReloadingContext();

  std::shared_ptr<const Context> current() const;
  // current() after check_files(); an error only where there is no Context to go on with.
  Result<std::shared_ptr<const Context>> fresh() const;

  // Compares device, inode, size and modification time of every file with those of the last
  // attempt: one stat a file, cheap enough for every accepted connection, blocking as a local file
  // is. The key pair, the CAs and the CRL are reloaded independently: one that fails keeps its
  // previous content and does not hold up the others. True: current() is a new Context. An error
  // names every part that failed, and is returned once per change of that part's files.
  Result<bool> check_files() const;

  // Reloads `client` whenever this context has reloaded, so that a CA file or CRL that they share
  // reaches the client's connections without a dial. Call it before another thread uses this one.
  void reload_with(const ReloadingContext& client) { companion_ = &client; }

  struct FileStatus {
    std::string kind;  // "certificate" (with its key), "ca" or "crl"
    std::string path;
    double expiry_s = 0;  // Unix time, of the content in use; infinite if it does not expire
    bool loaded = false;  // the last attempt succeeded
  };
  // The files that the options name, always in the same order; none before the first load. A client
  // calls fresh() first, as it may not have dialed since they were renewed.
  std::vector<FileStatus> file_statuses() const;

 private:
  struct Part;
  using Options = std::variant<ServerOptions, ClientOptions>;

  ReloadingContext(Options options, OnReload on_reload);

  static Result<std::unique_ptr<ReloadingContext>> open(Options options, OnReload on_reload);
  Result<std::shared_ptr<const Context>> create(const Credentials& credentials) const;
  Result<bool> load_all() const REQUIRES(check_mutex_);
  Status reload(const Part& part, std::shared_ptr<const Context>& context) const;
  void publish(std::shared_ptr<const Context> context) const REQUIRES(check_mutex_);

  const Options options_;
  const OnReload on_reload_;
  const ReloadingContext* companion_ = nullptr;

  mutable Mutex check_mutex_;  // one check at a time; held while files are read
  mutable std::vector<Part> parts_ GUARDED_BY(check_mutex_);

  mutable Mutex current_mutex_;  // never held while files are read
  mutable std::shared_ptr<const Context> current_ GUARDED_BY(current_mutex_);
  mutable std::vector<FileStatus> statuses_ GUARDED_BY(current_mutex_);
};

}  // namespace gatehouse::tls
