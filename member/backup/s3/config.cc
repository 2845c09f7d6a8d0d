#include "member/backup/s3/config.h"

#include <algorithm>
#include <cctype>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/net/address.h"
#include "member/backup/s3/profile.h"

namespace gatehouse::backup {
namespace {

bool is_simple_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
  });
}

bool is_dns_label(std::string_view name) {
  return !name.empty() && name.size() < 64 &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

// The first value that is not blank. Mounted secrets often end with a newline.
std::string first_set(std::initializer_list<std::string_view> values) {
  for (const std::string_view value : values) {
    if (!trim(value).empty()) return std::string(trim(value));
  }
  return {};
}

// Each of Amazon's partitions has its own domain and its own accounts.
std::string amazon_domain(std::string_view region) {
  constexpr std::pair<const char*, const char*> kPartitions[] = {
      {"cn-", "amazonaws.com.cn"}, {"eusc-", "amazonaws.eu"},     {"eu-isoe-", "cloud.adc-e.uk"},
      {"us-iso-", "c2s.ic.gov"},   {"us-isob-", "sc2s.sgov.gov"}, {"us-isof-", "csp.hci.ic.gov"}};
  for (const auto& [prefix, domain] : kPartitions) {
    if (region.starts_with(prefix)) return domain;
  }
  return "amazonaws.com";
}

S3Endpoint amazon_endpoint(const std::string& service, const std::string& region) {
  const std::string host = service + "." + region + "." + amazon_domain(region);
  return {"https://" + host + ":443", host, ""};
}

Result<S3Endpoint> parse_s3_endpoint(std::string_view url, const std::string& name) {
  url = trim(url, "/");
  const std::string origin = ascii::lower(url.substr(0, url.find('/', url.find("//") + 2)));
  const bool tls = origin.starts_with("https://");
  const std::string scheme = tls ? "https://" : "http://";
  const std::string default_port = tls ? ":443" : ":80";
  Result<net::Address> address = net::parse_address(origin);
  if (!address.ok()) address = net::parse_address(origin + default_port);
  if (!origin.starts_with(scheme) || url.find_first_of("@?#") != std::string_view::npos ||
      !is_header_safe(url) || !address.ok() || address->host.empty()) {
    return invalid_argument(name + " must be http://host[:port] or https://host[:port]");
  }
  std::string host = address->to_string();
  if (host.ends_with(default_port)) host.resize(host.size() - default_port.size());
  return S3Endpoint{scheme + address->to_string(), host, std::string(url.substr(origin.size()))};
}

CredentialSettings read_credential_settings(const Environment& environment) {
  const auto get = [&](const char* name, std::string_view otherwise = "") {
    return first_set({environment(name), otherwise});
  };
  const std::string home = environment("HOME");
  // systemd and Kubernetes do not expand "~" in variables, but the AWS tools do.
  const auto path = [&](const char* name, std::string_view otherwise) {
    const std::string value = get(name, otherwise);
    return value.starts_with("~/") ? home + value.substr(1) : value;
  };
  return {
      .keys = {get("AWS_ACCESS_KEY_ID"), get("AWS_SECRET_ACCESS_KEY"), get("AWS_SESSION_TOKEN")},
      .web_identity = {get("AWS_WEB_IDENTITY_TOKEN_FILE"), get("AWS_ROLE_ARN"),
                       get("AWS_ROLE_SESSION_NAME")},
      .credentials_file = path("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"),
      .config_file = path("AWS_CONFIG_FILE", "~/.aws/config"),
      .profile = get("AWS_PROFILE", get("AWS_DEFAULT_PROFILE", "default")),
      .sts_url = get("AWS_ENDPOINT_URL_STS", environment("AWS_ENDPOINT_URL"))};
}

// An unreadable file is reported only if the credentials depend on it.
std::string region_of_profile(const CredentialSettings& settings) {
  Result<AwsProfile> profile =
      read_aws_profile(settings.config_file, config_section(settings.profile));
  return profile.ok() && is_simple_name((*profile)["region"]) ? (*profile)["region"] : "";
}

Status set_encryption(const TargetOptions& options, S3Config& config) {
  config.kms_key_id = options.s3_kms_key_id;
  config.sse = first_set({options.s3_sse, config.kms_key_id.empty() ? "" : "aws:kms"});
  const bool uses_kms = config.sse == "aws:kms" || config.sse == "aws:kms:dsse";
  if (!config.sse.empty() && config.sse != "AES256" && !uses_kms) {
    return invalid_argument("--backup-s3-sse must be AES256, aws:kms or aws:kms:dsse");
  }
  if (!config.kms_key_id.empty() && !uses_kms) {
    return invalid_argument(
        "--backup-s3-kms-key-id requires --backup-s3-sse aws:kms or aws:kms:dsse");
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
  config.credentials = read_credential_settings(environment);
  config.region = first_set({environment("AWS_REGION"), environment("AWS_DEFAULT_REGION"),
                             region_of_profile(config.credentials), "us-east-1"});
  if (!is_simple_name(config.region)) return invalid_argument("AWS_REGION is not a region name");
  config.ca_file = environment("AWS_CA_BUNDLE");
  const std::string endpoint = first_set(
      {options.s3_endpoint, environment("AWS_ENDPOINT_URL_S3"), environment("AWS_ENDPOINT_URL")});
  if (!endpoint.empty()) {
    const Result<S3Endpoint> parsed = parse_s3_endpoint(endpoint, "the S3 endpoint");
    GATEHOUSE_RETURN_IF_ERROR(parsed.status());
    config.custom_endpoint = *parsed;
  }
  GATEHOUSE_RETURN_IF_ERROR(set_encryption(options, config));
  return config;
}

S3Endpoint S3Config::bucket_endpoint(const std::string& bucket_region) const {
  // Amazon's wildcard certificate covers only one label.
  if (!custom_endpoint && is_dns_label(bucket))
    return amazon_endpoint(bucket + ".s3", bucket_region);
  S3Endpoint endpoint = custom_endpoint.value_or(amazon_endpoint("s3", bucket_region));
  endpoint.path += "/" + bucket;
  return endpoint;
}

bool S3Config::accepts_region(std::string_view other) const {
  if (custom_endpoint) return is_simple_name(other);
  return is_dns_label(other) && amazon_domain(other) == amazon_domain(region);
}

Result<S3Endpoint> S3Config::sts_endpoint() const {
  if (!credentials.sts_url.empty())
    return parse_s3_endpoint(credentials.sts_url, "AWS_ENDPOINT_URL_STS");
  // A token for another provider must not be sent to Amazon.
  if (custom_endpoint)
    return invalid_argument("set AWS_ENDPOINT_URL_STS, because the S3 endpoint is set");
  return amazon_endpoint("sts", region);
}

bool is_header_safe(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isgraph(c); });
}

}  // namespace gatehouse::backup
