// What the service commands share: requests to the proxy of this host, and the output of its JSON.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/codec/json_value.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/http_get.h"
#include "etcd/services/listing.h"

namespace gatehouse::ctl {

using codec::JsonValue;

class LocalProxy {
 public:
  // Call it first. It only evaluates the flags.
  Exit connect(Invocation& in);
  const ClientOptions& options() const { return options_; }

  Exit list(JsonValue& page);
  // The errors in its files of services and templates. Empty if the proxy does not report them.
  std::vector<std::string> rejected_declarations();
  // Logs in, if there is a user, and sends the request with the token. The proxy may take
  // `longer` than --command-timeout to answer.
  Exit send(httpio::OneRequest::Content request, JsonValue& answer,
            std::chrono::nanoseconds longer = {});
  // Whether an answer has come from a copy that has lost contact with the members.
  bool saw_stale_list() const { return warned_of_age_; }

 private:
  Exit ask(const httpio::OneRequest::Content& request, JsonValue& answer,
           std::chrono::nanoseconds longer = {});

  ClientOptions options_;
  bool warned_of_age_ = false;
};

// Whether the command line names members rather than a proxy.
bool uses_endpoints(const Invocation& in);
// Runs `command` with a client for those members, or else for the proxy.
Exit with_cluster(Invocation& in, const std::function<Exit(Invocation&, Client&)>& command);
std::string dns_prefix_of(const Invocation& in);

// Reads all keys below ServiceKeys::hosts(). `command` is for the advice in an error.
Exit read_hosts(Client& client, const etcd::ServiceKeys& keys, const std::string& command,
                etcdserverpb::RangeResponse& hosts);
// By its name or by its address.
bool is_named(const etcd::HostRecord& host, const std::string& name);
// After a drain of instances whose longest DNS TTL is this.
void wait_for_dns_caches(int64_t ttl_s);

// Makes the listing's reads by the KV API, so the endpoints may be any etcd.
Status read_listing(Client& client, etcd::ServiceListing& listing);

// Of an item of LocalProxy::list(): its instance name in DNS, which is not the declared one if
// another host has that.
std::string name_in_use(const JsonValue& service);

// Appends a query parameter, unless its value is empty.
void add_parameter(std::string& path, std::string_view name, std::string_view value);

// Any client can write records, and their text must not control the terminal.
std::string escape_cell(const std::string& text);
// Prints the text, if there is any, to standard error.
void warn_escaped(const std::string& text);
Exit emit_services(Invocation& in, const JsonValue& answer, Look look);
Exit emit_service_rows(Invocation& in, const JsonValue& page,
                       const std::vector<std::string>& headings,
                       const std::vector<std::vector<std::string>>& rows);

}  // namespace gatehouse::ctl
