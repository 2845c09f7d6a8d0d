// Renders templates from the cluster's current data, and exits. Neither function opens a listener.
// Both print errors to stderr, and return the exit status.
#pragma once

#include "proxy/options/options.h"

namespace gatehouse::proxy {

// --dry-run-template prints the results. It writes no file and runs no command, so it can run next
// to the real proxy.
int dry_run_templates(Options options);

// --render-template writes the files and runs their checks, but no reload commands.
int render_templates(Options options);

}  // namespace gatehouse::proxy
