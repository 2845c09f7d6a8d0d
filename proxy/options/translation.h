// Converts parsed settings to the proxy's options.
#pragma once

#include "common/config/mistakes.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

// Adds every invalid value or combination to `mistakes`. The proxy must not start if there are any.
Options translate(const config::Settings& settings, config::Mistakes* mistakes);

}  // namespace gatehouse::proxy
