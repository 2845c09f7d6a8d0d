// What --check-config looks at beside the options' texts: the files and directories that they name.
#pragma once

#include "common/config/mistakes.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

// Adds what would end a start with these options. Creates and changes nothing; asks nobody.
void check_files(const Options& options, config::Mistakes* mistakes);

// The part of check_files() that starting would not reveal: members only close the connection of a
// proxy whose certificate is not for clients.
void check_certificate_usages(const Options& options, config::Mistakes* mistakes);

// The first error that check_files() finds in the declarations of services and templates. A
// --services-dir that does not exist is no error here, because it declares nothing.
Status check_declarations(const Options& options);

}  // namespace gatehouse::proxy
