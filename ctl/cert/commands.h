// gatehousectl cert: creates, inspects, renews and revokes certificates. It contacts no cluster.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl::cert {

Command command();

}  // namespace gatehouse::ctl::cert
