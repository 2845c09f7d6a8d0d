// Gateway: `gatehouse-proxy gateway start`, the layer-4 mode: connections go to members as they
// are.
#pragma once

#include "common/base/status.h"
#include "common/log/log.h"
#include "common/loop/listening_sockets.h"
#include "proxy/layer4/options.h"

namespace gatehouse::layer4 {

// Runs until SIGTERM or SIGINT and the drain after it. An error: it could not begin.
Status run(const Options& options, loop::ListeningSockets& sockets, const log::Logger& logger);

}  // namespace gatehouse::layer4
