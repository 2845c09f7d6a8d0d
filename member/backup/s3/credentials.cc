#include "member/backup/s3/credentials.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/env/whole_file.h"
#include "member/backup/s3/profile.h"
#include "member/backup/s3/protocol.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kRefreshAheadMs = uint64_t{15} * 60 * 1000;
// These bound the load on a source that fails or returns useless credentials.
constexpr uint64_t kPauseAfterFetchMs = 1'000;
constexpr uint64_t kPauseAfterFailedFetchMs = 5'000;
constexpr uint64_t kCredentialProcessTimeoutMs = 30'000;
constexpr uint64_t kStsTimeoutMs = 10'000;
constexpr uint64_t kStsBackoffMs = 250;
constexpr int kStsAttempts = 3;
constexpr size_t kMaxWebTokenBytes = size_t{64} << 10;

Result<S3Credentials> validated_credentials(Result<S3Credentials> credentials) {
  if (!credentials.ok()) return credentials;
  if (credentials->access_key.empty() || credentials->secret_key.empty()) {
    return invalid_argument("both an access key id and a secret access key are required");
  }
  if (!is_header_safe(credentials->access_key + credentials->session_token)) {
    return invalid_argument("the access key id or session token contains an invalid character");
  }
  return credentials;
}

std::optional<S3Credentials> keys_of_profile(AwsProfile profile) {
  if (!profile.contains("aws_access_key_id") && !profile.contains("aws_secret_access_key"))
    return std::nullopt;
  return S3Credentials{profile["aws_access_key_id"], profile["aws_secret_access_key"],
                       profile["aws_session_token"]};
}

// The selected profile.
struct ProfileFiles {
  explicit ProfileFiles(const CredentialSettings& settings)
      : shared(read_aws_profile(settings.credentials_file, settings.profile)),
        configured(read_aws_profile(settings.config_file, config_section(settings.profile))) {
    if (shared.ok()) {
      merged = *shared;
      name = settings.credentials_file + ", ";
    }
    if (configured.ok()) {
      merged.insert(configured->begin(), configured->end());
      name += settings.config_file + ", ";
    }
    name += "profile " + settings.profile;
  }

  Result<AwsProfile> shared;      // in the credentials file
  Result<AwsProfile> configured;  // in the config file
  AwsProfile merged;
  std::string name;  // for errors
};

bool has_key_variables(const CredentialSettings& settings) {
  return !settings.keys.access_key.empty() || !settings.keys.secret_key.empty();
}

// A file that exists but cannot be read may have any setting.
Status check_profile_is_readable(const std::string& path, const Status& read) {
  std::error_code error;
  const bool absent =
      read.code() == StatusCode::kNotFound || !std::filesystem::is_regular_file(path, error);
  return absent ? Status() : read;
}

Status check_profile_has_no_server(const AwsProfile& profile) {
  for (const std::string name : {"endpoint_url", "s3.endpoint_url", "services"}) {
    if (profile.contains(name)) {
      return invalid_argument(name +
                              " is not supported; set AWS_ENDPOINT_URL to that server. To use "
                              "Amazon S3, remove the setting or choose another AWS_PROFILE");
    }
  }
  return {};
}

Status check_profile_identity(const AwsProfile& profile) {
  for (const std::string name :
       {"source_profile", "credential_source", "sso_session", "sso_start_url"}) {
    if (profile.contains(name) && !profile.contains("credential_process")) {
      return invalid_argument(name + " is not supported; use credential_process");
    }
  }
  if (profile.contains("role_arn") && !profile.contains("web_identity_token_file")) {
    return invalid_argument(
        "role_arn requires web_identity_token_file; to assume a role with keys, use "
        "credential_process. To use the keys themselves, remove role_arn");
  }
  return {};
}

// As in the SDKs, flags and variables override the profile's server and its identity separately.
Status check_profile_files(const S3Config& config, const ProfileFiles& files) {
  const CredentialSettings& settings = config.credentials;
  const bool decides_server = !config.custom_endpoint;
  const bool decides_identity =
      !has_key_variables(settings) && settings.web_identity.token_file.empty();
  if (!decides_server && !decides_identity) return {};
  GATEHOUSE_RETURN_IF_ERROR(
      check_profile_is_readable(settings.credentials_file, files.shared.status()));
  GATEHOUSE_RETURN_IF_ERROR(
      check_profile_is_readable(settings.config_file, files.configured.status()));
  Status status;
  if (decides_server) status = check_profile_has_no_server(files.merged);
  if (status.ok() && decides_identity) status = check_profile_identity(files.merged);
  return status.ok() ? status : status.with_context(files.name);
}

// NotFound would be taken for a missing object.
Status credentials_error(const Status& cause) {
  if (cause.code() == StatusCode::kCanceled) return cause;
  return {StatusCode::kFailedPrecondition, cause.message()};
}

}  // namespace

Status check_profile(const S3Config& config) {
  return check_profile_files(config, ProfileFiles(config.credentials));
}

Result<S3Credentials> S3CredentialProvider::get(uint64_t now_ms) {
  const Result<Source> source = find_source();
  if (!source.ok()) return credentials_error(source.status());
  Result<S3Credentials> credentials =
      source->keys ? validated_credentials(*source->keys) : get_cached(*source, now_ms);
  if (credentials.ok()) return credentials;
  return credentials_error(credentials.status().with_context(source->name));
}

bool S3CredentialProvider::reject(const S3Credentials& credentials) {
  const MutexLock lock(mutex_);
  if (cached_ == credentials) cached_->expires_ms = 0;
  return cached_.has_value();
}

Result<S3CredentialProvider::Source> S3CredentialProvider::find_source() const {
  const CredentialSettings& settings = config_.credentials;
  ProfileFiles files(settings);
  GATEHOUSE_RETURN_IF_ERROR(check_profile_files(config_, files));
  auto& [shared, configured, profile, name] = files;
  const bool from_variables =
      has_key_variables(settings) || !settings.web_identity.token_file.empty();
  // The profile that was meant may name a server.
  if (from_variables && !config_.custom_endpoint && settings.profile != "default" &&
      profile.empty()) {
    return invalid_argument("AWS_PROFILE: " + configured.status().message() +
                            "; correct the variable or unset it");
  }
  if (has_key_variables(settings)) {
    return Source{"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", settings.keys};
  }
  if (from_variables) {
    return Source{.name = "AWS_WEB_IDENTITY_TOKEN_FILE", .web_identity = settings.web_identity};
  }
  if (profile.contains("web_identity_token_file")) {
    return Source{.name = name + ": web_identity_token_file",
                  .web_identity = {profile["web_identity_token_file"], profile["role_arn"],
                                   profile["role_session_name"]}};
  }
  if (const auto keys = keys_of_profile(shared.ok() ? *shared : AwsProfile())) {
    return Source{settings.credentials_file + ", profile " + settings.profile, keys};
  }
  if (profile.contains("credential_process")) {
    return Source{.name = name + ": credential_process", .process = profile["credential_process"]};
  }
  if (const auto keys = keys_of_profile(profile)) return Source{name, keys};

  std::string message =
      "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_WEB_IDENTITY_TOKEN_FILE, or add keys or credential_process to " +
      name;
  if (!shared.ok()) message += "; AWS_SHARED_CREDENTIALS_FILE: " + shared.status().message();
  if (!configured.ok()) message += "; AWS_CONFIG_FILE: " + configured.status().message();
  return invalid_argument(message);
}

Result<S3Credentials> S3CredentialProvider::get_cached(const Source& source, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  if (source != source_) {
    source_ = source;
    fetch_ = {};
    cached_.reset();
    next_fetch_ms_ = 0;
  }
  if (fetch_.valid() && fetch_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
    finish_fetch();
  const uint64_t remaining_ms = cached_ ? std::max(cached_->expires_ms, now_ms) - now_ms : 0;
  const uint64_t uptime_ms = transport_.monotonic_ms();
  // Short-lived credentials are due halfway through their lifetime.
  const bool due = remaining_ms <= std::min(kRefreshAheadMs, uptime_ms - fetched_ms_);
  if (due && !fetch_.valid() && uptime_ms >= next_fetch_ms_) {
    fetch_ = std::async(std::launch::async, [this, from = source] {
      return validated_credentials(from.process.empty() ? assume_role(from.web_identity)
                                                        : run_process(from.process));
    });
  }
  if (remaining_ms > 0) return *cached_;
  if (fetch_.valid()) finish_fetch();
  GATEHOUSE_RETURN_IF_ERROR(failure_);
  // If new credentials appear to have expired, the local clock may be wrong. The server decides.
  return *cached_;
}

void S3CredentialProvider::finish_fetch() {
  Result<S3Credentials> fetched = fetch_.get();
  failure_ = fetched.status();
  const uint64_t uptime_ms = transport_.monotonic_ms();
  next_fetch_ms_ = uptime_ms + (fetched.ok() ? kPauseAfterFetchMs : kPauseAfterFailedFetchMs);
  if (!fetched.ok()) return;
  cached_ = *std::move(fetched);
  fetched_ms_ = uptime_ms;
}

Result<S3Credentials> S3CredentialProvider::run_process(const std::string& line) const {
  const Result<std::vector<std::string>> words = split_credential_process(line);
  GATEHOUSE_RETURN_IF_ERROR(words.status());
  const Result<std::string> output = transport_.run(*words, kCredentialProcessTimeoutMs);
  GATEHOUSE_RETURN_IF_ERROR(output.status());
  return parse_process_output(*output);
}

Result<S3Credentials> S3CredentialProvider::assume_role(const WebIdentity& identity) const {
  if (identity.role_arn.empty())
    return invalid_argument("a role is required (AWS_ROLE_ARN, or role_arn in a profile)");
  const Result<S3Endpoint> sts = config_.sts_endpoint();
  GATEHOUSE_RETURN_IF_ERROR(sts.status());
  const Result<env::WholeFile> file = env::read_whole_file(identity.token_file, kMaxWebTokenBytes);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<std::string> text = decode_saved_text(file->bytes);
  if (!text.ok()) return text.status().with_context(identity.token_file);
  const std::string token(trim(*text));
  if (token.empty() || !is_header_safe(token)) {
    return invalid_argument(identity.token_file + " must contain one token on one line");
  }
  for (int attempt = 1;; ++attempt) {
    const Result<httpio::Response> response =
        transport_.send(sts->address, sts_request(*sts, identity, token), kStsTimeoutMs);
    if (response.ok() && response->status == 200) return parse_sts_response(response->body);
    const Status status =
        response.ok() ? parse_s3_error(*response, token).status : response.status();
    if (status.code() != StatusCode::kUnavailable || attempt == kStsAttempts) {
      return status.with_context("assuming " + identity.role_arn + " at " + sts->host);
    }
    transport_.back_off(kStsBackoffMs << attempt);
  }
}

}  // namespace gatehouse::backup
