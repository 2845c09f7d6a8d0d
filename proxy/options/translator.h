// Translator: the implementation of translation.h. It handles one group of settings at a time.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/config/mistakes.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

class Translator {
 public:
  using Settings = config::Settings;

  Translator(const Settings& settings, config::Mistakes* mistakes)
      : Translator(settings, "--", nullptr, mistakes) {}

  Options run();

 private:
  using milliseconds = std::chrono::milliseconds;

  // What may be named once only.
  class Named {
   public:
    // `thing` is what `text` means: two texts may mean the same.
    Status add(const std::string& option, const std::string& text, const std::string& thing) {
      const auto [first, is_new] = by_.emplace(thing, option);
      if (is_new) return Status();
      if (first->second == option) return invalid_argument(option + " names " + text + " twice");
      return invalid_argument(option + " names " + text + ", as " + first->second + " does");
    }

    bool has(const std::string& thing) const { return by_.contains(thing); }

   private:
    std::map<std::string, std::string> by_;  // which option
  };

  // Of a route's destination: `program` is what holds for all others.
  Translator(const Settings& settings, std::string prefix, const Options* program,
             config::Mistakes* mistakes)
      : settings_(settings), prefix_(std::move(prefix)), program_(program), mistakes_(*mistakes) {}

  std::string called(const std::string& name) const { return prefix_ + name; }

  milliseconds duration(const char* name) const {
    return std::chrono::ceil<milliseconds>(settings_.duration(name));
  }

  // Options are called "--mirror", those of a route "routes[1].mirror".
  static Result<net::Address> address_of(const std::string& option, const std::string& text);

  // translation.cc
  // "--a needs --b": which of two options is missing, if just one is given.
  void both_or_neither(const char* one, const char* other);
  void client_tls();
  Result<net::Address> listener(const std::string& option, const std::string& text) const;
  // The --listen-addr of the program or of a route.
  void add_listeners(const std::string& option, const std::vector<std::string>& texts,
                     std::vector<net::Address>& addresses, config::Mistakes& mistakes);
  void listening();
  void registration();
  void names();
  // After names().
  void services();
  // Unless it is set, the limit of requests follows the largest --max-send-bytes.
  // A cluster may rely on client certificates alone, as kubeadm's does.
  void refuse_open_certificate();
  void request_size();
  void process();
  // Lists the effective settings. For a route, those are its own and its endpoints.
  void effective();

  // translation_routes.cc
  void route(const Settings& item, const std::string& place);
  // The address at which clients that follow the member list reach this route.
  std::string way_back(const Options::Route& route) const;
  // Where local clients reach what listens there; "" for a port that nobody knows yet.
  static std::string reachable(net::Address address);
  // Some clients, such as Patroni, take an address without a scheme for clear text.
  std::string with_scheme(const std::string& address) const;
  // The settings that a route can override.
  void destination();
  void member_tls();
  void members();
  void refuse_clear_endpoints();
  // Whether this route names its own members, and so inherits nothing about the top-level ones.
  bool has_other_members() const;
  // Takes etcdctl's flags. Errors do not quote their values.
  void account();
  // A cluster that received tokens signed for another one could replay them there.
  void user_token_key();
  void mirrors();
  void refuse_pattern(const char* name, const std::string& prefix);
  // Warns of a size that is valid, but probably lacks its unit.
  void doubt_memory_size(const char* name);

  void warn(std::string text) { options_.warnings.push_back(std::move(text)); }
  void wrong(std::string_view option, std::string text) { mistakes_.add(option, std::move(text)); }
  void wrong(std::string_view option, const Status& status) { mistakes_.add(option, status); }

  const Settings& settings_;
  const std::string prefix_;
  const Options* const program_;  // null unless this is about a route
  config::Mistakes& mistakes_;    // in these settings
  Options options_;
  Named listeners_, hosts_, route_names_;
};

}  // namespace gatehouse::proxy
