// The formats of ~/.aws/credentials and ~/.aws/config, and of credential_process. Errors never
// quote the input. Any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "member/backup/s3/config.h"

namespace gatehouse::backup {

// Names are in lower case, and a nested setting is "parent.name". Empty values are omitted.
using AwsProfile = std::map<std::string, std::string>;

// Removes quotes and comments, except from credential_process. Empty if the section is missing.
AwsProfile parse_aws_profile(std::string_view contents, std::string_view section);
// NotFound if the file or the section is missing.
Result<AwsProfile> read_aws_profile(const std::string& path, const std::string& section);
// The section of a profile in the config file. In the credentials file it is the profile's name.
std::string config_section(const std::string& profile);

// Splits at white space, with a shell's quotes, backslashes and comments. Never empty.
Result<std::vector<std::string>> split_credential_process(std::string_view line);
Result<S3Credentials> parse_process_output(std::string_view json);

}  // namespace gatehouse::backup
