#include "member/backup/s3_config.h"

#include <algorithm>
#include <cctype>
#include <sstream>

#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/env/whole_file.h"
#include "common/net/address.h"

namespace gatehouse::backup {
namespace {

constexpr size_t kMaxCredentialsFileBytes = size_t{1} << 20;

bool is_simple_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
  });
}

bool is_header_safe(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isgraph(c); });
}

// The first value that is not blank. Mounted secrets often end with a newline.
std::string first_set(std::initializer_list<std::string_view> values) {
  for (const std::string_view value : values) {
    if (!trim(value).empty()) return std::string(trim(value));
  }
  return {};
}

Result<S3Credentials> validated(S3Credentials credentials) {
  if (credentials.access_key.empty() || credentials.secret_key.empty()) {
    return invalid_argument("both an access key id and a secret access key are required");
  }
  if (!is_header_safe(credentials.access_key + credentials.session_token)) {
    return invalid_argument("the access key id or session token contains an invalid character");
  }
  return credentials;
}

Status set_credentials(const Environment& environment, S3Config& config) {
  const S3Credentials given{first_set({environment("AWS_ACCESS_KEY_ID")}),
                            first_set({environment("AWS_SECRET_ACCESS_KEY")}),
                            first_set({environment("AWS_SESSION_TOKEN")})};
  if (!given.access_key.empty() || !given.secret_key.empty()) {
    config.credentials = [given] { return validated(given); };
  } else {
    const std::string path = first_set(
        {environment("AWS_SHARED_CREDENTIALS_FILE"), environment("HOME") + "/.aws/credentials"});
    const std::string profile = first_set({environment("AWS_PROFILE"), "default"});
    config.credentials = [path, profile]() -> Result<S3Credentials> {
      const Result<env::WholeFile> file = env::read_whole_file(path, kMaxCredentialsFileBytes);
      // NotFound would be taken for a missing object.
      if (!file.ok()) return invalid_argument(file.status().message());
      Result<S3Credentials> parsed = parse_credentials_file(file->bytes, profile);
      if (!parsed.ok()) return parsed.status().with_context(path + ", profile " + profile);
      return parsed;
    };
  }
  return config.credentials().status().with_context(
      "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE");
}

Status set_endpoint(const std::string& endpoint, S3Config& config) {
  if (endpoint.empty()) {
    // Amazon's wildcard certificate does not cover a bucket name with dots.
    config.path_style = config.bucket.find('.') != std::string::npos;
    config.authority = (config.path_style ? "" : config.bucket + ".") + "s3." + config.region +
                       ".amazonaws.com" + (config.region.starts_with("cn-") ? ".cn" : "") + ":443";
    return {};
  }
  const std::string url(trim(endpoint, "/"));
  config.tls = url.starts_with("https://");
  Result<net::Address> address = net::parse_address(url);
  if (!address.ok()) address = net::parse_address(url + (config.tls ? ":443" : ":80"));
  if ((!config.tls && !url.starts_with("http://")) || url.find('@') != std::string::npos ||
      !address.ok() || address->host.empty()) {
    return invalid_argument("the S3 endpoint must be http://host[:port] or https://host[:port]");
  }
  config.authority = address->to_string();
  return {};
}

Status set_encryption(const TargetOptions& options, S3Config& config) {
  config.kms_key_id = options.s3_kms_key_id;
  config.sse = first_set({options.s3_sse, config.kms_key_id.empty() ? "" : "aws:kms"});
  if (!config.sse.empty() && config.sse != "AES256" && config.sse != "aws:kms") {
    return invalid_argument("--backup-s3-sse must be AES256 or aws:kms");
  }
  if (!config.kms_key_id.empty() && config.sse != "aws:kms") {
    return invalid_argument("--backup-s3-kms-key-id requires --backup-s3-sse aws:kms");
  }
  if (!is_header_safe(config.kms_key_id)) {
    return invalid_argument("--backup-s3-kms-key-id contains an invalid character");
  }
  return {};
}

}  // namespace

Result<S3Config> make_s3_config(const TargetOptions& options, const Environment& environment) {
  S3Config config;
  const std::string_view path = std::string_view(options.location).substr(kS3Scheme.size());
  config.bucket = path.substr(0, path.find('/'));
  if (!is_simple_name(config.bucket)) {
    return invalid_argument("invalid bucket name; expected s3://bucket/prefix");
  }
  config.prefix = trim(path.substr(config.bucket.size()), "/");
  if (!config.prefix.empty()) config.prefix += '/';
  config.region =
      first_set({environment("AWS_REGION"), environment("AWS_DEFAULT_REGION"), "us-east-1"});
  if (!is_simple_name(config.region)) return invalid_argument("AWS_REGION is not a region name");
  config.ca_file = environment("AWS_CA_BUNDLE");
  const std::string endpoint = first_set(
      {options.s3_endpoint, environment("AWS_ENDPOINT_URL_S3"), environment("AWS_ENDPOINT_URL")});
  GATEHOUSE_RETURN_IF_ERROR(set_endpoint(endpoint, config));
  GATEHOUSE_RETURN_IF_ERROR(set_encryption(options, config));
  GATEHOUSE_RETURN_IF_ERROR(set_credentials(environment, config));
  return config;
}

Result<S3Credentials> parse_credentials_file(std::string_view bytes, const std::string& profile) {
  S3Credentials credentials;
  std::istringstream lines(utf8_of_saved_text(bytes));
  bool selected = false;
  for (std::string text; std::getline(lines, text);) {
    const std::string_view line = trim(text);
    if (line.starts_with('[')) selected = trim(line.substr(1, line.find(']') - 1)) == profile;
    const size_t equals = line.find('=');
    if (!selected || equals == std::string_view::npos) continue;
    std::string name(trim(line.substr(0, equals)));
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    const std::string_view value = trim(line.substr(equals + 1));
    if (name == "aws_access_key_id") credentials.access_key = value;
    if (name == "aws_secret_access_key") credentials.secret_key = value;
    if (name == "aws_session_token") credentials.session_token = value;
  }
  return validated(std::move(credentials));
}

}  // namespace gatehouse::backup
