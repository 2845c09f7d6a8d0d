// gatehousectl cert: creates, inspects and renews certificates. It contacts no cluster.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl::cert {

Command command();

}  // namespace gatehouse::ctl::cert
