// A request to other members before this one has an event loop.
#pragma once

#include <string>
#include <vector>

#include "common/tls/reloading_context.h"
#include "member/options/options.h"
#include "member/transport/fetch.h"

namespace gatehouse::member {

// GETs `path` from the first of `urls` that answers. Blocks.
Result<transport::Fetched> ask_peers(const Options& options, const std::vector<std::string>& urls,
                                     const std::string& path, const tls::ReloadingContext* dialing,
                                     const transport::FetchOptions& limits);

}  // namespace gatehouse::member
