// From options to what each room is set up with.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/httpio/server.h"
#include "common/tls/reloading_context.h"
#include "proxy/host/agent.h"
#include "proxy/options/options.h"
#include "proxy/process.h"
#include "proxy/router.h"

namespace gatehouse::proxy {

// Of a REST body: the largest message in base64, and room for names and punctuation.
size_t max_body_bytes(const Options& options);

// With the keys' prefix as the members have it.
dns::Zones dns_zones(const Options& options);

agent::AgentOptions agent_options(const Options& options);

httpio::HttpServerOptions server_options(const Options& options);

// TLS towards clients; null when they come in clear text. Makes the certificate of --auto-tls.
Result<std::unique_ptr<tls::ReloadingContext>> load_client_tls(const Options& options);

// The routes in the order of the options, then the one that takes all other requests, where there
// is such. Looks their members up where a domain names them, and loads the files for TLS to them.
// `files` holds --mirror-dir and outlives the routes.
Result<Routes> load_routes(const Options& options, Process& process, env::FileSystem& files);

// Gives the route with this name, if it has an account, the destination's user and password.
void change_account(const Routes& routes, const std::string& name, const Destination& destination);

// Whether other endpoints may take the place of the present ones while the proxy runs.
Status check_new_endpoints(const Destination& destination, const Shared& shared);

}  // namespace gatehouse::proxy
