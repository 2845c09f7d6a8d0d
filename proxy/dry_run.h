// --dry-run-template: renders templates from the cluster's current data and prints them. It opens
// no listener, writes no file and runs no command, so it can run next to the real proxy.
#pragma once

#include "proxy/options/options.h"

namespace gatehouse::proxy {

// Prints results to stdout and errors to stderr. Returns the exit status.
int dry_run_templates(Options options);

}  // namespace gatehouse::proxy
