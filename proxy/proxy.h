// The proxy's process: runs a Node (node.h) on the operating system. It has the signals, the real
// disk, the configuration file, and the settings that apply to a whole process.
#pragma once

#include <functional>

#include "common/base/status.h"
#include "common/log/log.h"
#include "proxy/options/options.h"
#include "proxy/upgrade/predecessor.h"

namespace gatehouse::proxy {

// Serves until SIGTERM, SIGINT or an upgrade, then drains. Returns OK, or why it could not start.
// `parse` makes the options anew when their file has changed (reload.h).
Status run(Options options, const std::function<ParsedOptions()>& parse,
           upgrade::Inheritance& inheritance, const log::Logger& logger);

}  // namespace gatehouse::proxy
