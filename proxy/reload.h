// Reload: the config file, read again when it has changed, or at once on SIGHUP.
//
// What can change while clients are served does: the endpoints, user and password, those of each
// route, and the log's level. What cannot is named in the log and takes effect at the next start. A
// file with a mistake changes nothing: the log has the message that the start would have ended
// with. Neither does one that has lost its endpoints, because their default is another cluster.
//
// Thread: that of the executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/file_state.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

class Reload {
 public:
  static constexpr uint64_t kLookMs = 1000;

  struct Hooks {
    // The options anew, from the same command line and environment.
    std::function<ParsedOptions()> parse;
    // The members of a route are others now ("": of all that no route takes); an error leaves them.
    std::function<Status(const std::string& route, const Destination& destination)> set_endpoints;
    // A route that has a user has another name or password now.
    std::function<void(const std::string& route, const Destination& destination)> set_account;
  };

  // Nothing to do where `options` came without a file.
  Reload(env::Executor& executor, const Options& options, Hooks hooks, log::Logger logger);

  void now();

 private:
  void look();
  void apply(const Options& options);
  void refuse(const std::string& error) const;
  // Applies what it can of a route's settings, and removes their names from `changed`.
  void change_route(const std::string& route, const Destination& wanted,
                    std::vector<std::string>& changed);
  void set_endpoints(const std::string& route, const Destination& wanted);

  const std::string file_;
  const Hooks hooks_;
  const log::Logger logger_;
  std::vector<std::pair<std::string, std::string>> effective_;  // as Options::effective
  std::map<std::string, Destination> running_;  // by route; the settings that are in use
  FileState seen_;
  env::Timer timer_;
};

}  // namespace gatehouse::proxy
