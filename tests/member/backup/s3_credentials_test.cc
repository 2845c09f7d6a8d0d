#include <fstream>
#include <thread>

#include "member/backup/clock.h"
#include "member/backup/s3/credentials.h"
#include "member/backup/s3/profile.h"
#include "tests/common/loop/support.h"
#include "tests/member/backup/s3_support.h"

namespace gatehouse::backup {
namespace {

TEST(AwsProfile, ReadsFilesAsPeopleSaveThem) {
  const std::string file =
      "[ profile  \"etcd\" ] # ours\r\n  A = id ; old\r\nb=a=b#c\r\n# a = old\r\n"
      "s3 =\r\n  a = nested\r\nc: 'x # y' # z\r[profile default]\na = other";
  EXPECT_EQ(parse_aws_profile(file, config_section("etcd")),
            (AwsProfile{{"a", "id"}, {"b", "a=b#c"}, {"c", "x # y"}, {"s3.a", "nested"}}));
  EXPECT_EQ(parse_aws_profile(file, "default"), (AwsProfile{{"a", "other"}}));
}

TEST(AwsProfile, SplitsACommand) {
  EXPECT_THAT(*split_credential_process(R"("/a b/c" --d='e \f' "" g\ h "\"\i" $j#k # l)"),
              testing::ElementsAre("/a b/c", "--d=e \\f", "", "g h", "\"\\i", "$j#k"));
  EXPECT_FALSE(split_credential_process("a 'b").ok());
  EXPECT_FALSE(split_credential_process("# a").ok());
}

TEST(AwsProfile, ReadsTheOutputOfAProcess) {
  EXPECT_EQ(parse_process_output(R"({"Version": 1, "Expiration": null})")->expires_ms, UINT64_MAX);
  EXPECT_EQ(parse_process_output(R"({"Version": 1, "Expiration": "1970-01-01T01:00:01+0100"})")
                ->expires_ms,
            1000U);
  for (const char* json :
       {"", "[]", "{}", R"({"Version": 2})", R"({"Version": 1, "Expiration": 5})"}) {
    EXPECT_FALSE(parse_process_output(json).ok()) << json;
  }
}

class S3CredentialsTest : public testing::Test {
 protected:
  static constexpr uint64_t kMinuteMs = 60'000;

  void write(const std::string& name, const std::string& text) {
    std::ofstream(directory_.file(name)) << text;
  }

  // The access key, or the error.
  std::string get() {
    const Result<S3Credentials> credentials = provider_.get(transport_.wall_ms());
    EXPECT_FALSE(is_damage(credentials.status()));
    return credentials.ok() ? credentials->access_key : credentials.status().message();
  }

  std::string valid_for_an_hour(const std::string& key) {
    return R"({"Version": 1, "SecretAccessKey": "s", "AccessKeyId": ")" + key +
           R"(", "Expiration": ")" + format_time(transport_.wall_ms() + 60 * kMinuteMs) + "\"}";
  }

  void use_process() {
    write("config", "[default]\ncredential_process = helper");
    transport_.process = [this] { return valid_for_an_hour(std::to_string(++runs_)); };
  }

  loop::TempDirectory directory_;
  ScriptedS3Transport transport_;
  std::atomic<int> runs_{0};
  S3Config config_{.credentials = {.credentials_file = directory_.file("credentials"),
                                   .config_file = directory_.file("config"),
                                   .profile = "default",
                                   .sts_url = "http://127.0.0.1:1"}};
  S3CredentialProvider provider_{config_, transport_};
};

TEST_F(S3CredentialsTest, SourcesMayAppearLateAndHaveAnOrder) {
  EXPECT_THAT(get(), testing::HasSubstr(directory_.file("credentials") + ": no such file"));
  write("config", "[default]\naws_access_key_id = config\naws_secret_access_key = s");
  EXPECT_EQ(get(), "config");
  use_process();
  EXPECT_EQ(get(), "1");
  write("credentials", "[default]\naws_access_key_id = file\naws_secret_access_key = s");
  EXPECT_EQ(get(), "file");
  write("config", "[default]\nweb_identity_token_file = token");
  EXPECT_THAT(get(), testing::HasSubstr("web_identity_token_file: a role is required"));
  config_.credentials.web_identity.token_file = directory_.file("token");
  EXPECT_THAT(get(), testing::HasSubstr("AWS_WEB_IDENTITY_TOKEN_FILE: a role is required"));
  config_.credentials.keys = {"variable", "s"};
  EXPECT_EQ(get(), "variable");
  config_.credentials.keys.session_token = "a\r\nb";
  EXPECT_THAT(get(), testing::HasSubstr("invalid character"));
  config_.credentials.keys = {"variable"};
  EXPECT_THAT(get(), testing::HasSubstr("are required"));
  EXPECT_TRUE(transport_.requests.empty());
}

TEST_F(S3CredentialsTest, NamesUnsupportedSettings) {
  for (const std::string name : {"source_profile", "sso_session", "role_arn", "endpoint_url"}) {
    write("config", "[default]\n" + name + " = x");
    EXPECT_THAT(get(), testing::HasSubstr("config, profile default: " + name));
  }
}

TEST_F(S3CredentialsTest, KeysDoNotOverrideTheServerOrTheIdentityOfTheirProfile) {
  const std::string keys = "[default]\naws_access_key_id = file\naws_secret_access_key = s\n";
  for (const std::string name : {"role_arn", "sso_session", "endpoint_url", "services"}) {
    const std::string setting = name + " = x";
    for (const bool in_config : {false, true}) {
      write("credentials", in_config ? keys : keys + setting);
      write("config", in_config ? "[default]\n" + setting : "");
      EXPECT_THAT(get(), testing::HasSubstr("profile default: " + name));
      EXPECT_EQ(check_profile(config_).message(), get());
    }
  }
  EXPECT_TRUE(transport_.requests.empty());
}

TEST_F(S3CredentialsTest, VariablesOverrideTheServerAndTheIdentitySeparately) {
  config_.credentials.keys = {"variable", "s"};
  write("config", "[default]\nrole_arn = x");
  EXPECT_EQ(get(), "variable");
  write("config", "[default]\nrole_arn = x\ns3 =\n  endpoint_url = x");
  EXPECT_THAT(get(), testing::HasSubstr("s3.endpoint_url is not supported"));
  config_.custom_endpoint.emplace();
  EXPECT_EQ(get(), "variable");
  config_.credentials.keys = {};
  EXPECT_THAT(get(), testing::HasSubstr("role_arn requires"));
}

TEST_F(S3CredentialsTest, AProfileThatCannotBeReadDoesNotMeanAmazon) {
  config_.credentials.keys = {"variable", "s"};
  config_.credentials.profile = "misspelled";
  EXPECT_THAT(get(), testing::StartsWith("AWS_PROFILE: "));
  EXPECT_TRUE(check_profile(config_).ok()) << "the files may appear later";
  config_.credentials.profile = "default";
  write("config", std::string(size_t{2} << 20, '#'));  // too large
  EXPECT_THAT(get(), testing::HasSubstr(directory_.file("config")));
  config_.credentials.config_file = "/dev/null";
  EXPECT_EQ(get(), "variable");
}

TEST_F(S3CredentialsTest, ASlowRefreshDelaysNoRequest) {
  use_process();
  EXPECT_EQ(get(), "1");
  transport_.elapsed_ms += 44 * kMinuteMs;
  EXPECT_EQ(get(), "1");
  std::promise<void> proceed;
  transport_.process = [&] {
    proceed.get_future().wait();
    return valid_for_an_hour("refreshed");
  };
  transport_.elapsed_ms += 2 * kMinuteMs;
  EXPECT_EQ(get(), "1");
  EXPECT_EQ(get(), "1");
  proceed.set_value();
  while (get() == "1") std::this_thread::yield();
  EXPECT_EQ(get(), "refreshed");
}

TEST_F(S3CredentialsTest, AFailedRefreshMattersOnlyAfterExpiry) {
  use_process();
  EXPECT_EQ(get(), "1");
  transport_.process = [] { return unavailable("exit code 1"); };
  transport_.elapsed_ms += 59 * kMinuteMs;
  EXPECT_EQ(get(), "1");
  transport_.elapsed_ms += kMinuteMs;
  EXPECT_THAT(get(), testing::EndsWith("credential_process: exit code 1"));
  use_process();
  EXPECT_THAT(get(), testing::EndsWith("exit code 1")) << "failures are not retried at once";
  transport_.elapsed_ms += 5000;
  EXPECT_EQ(get(), "2");
}

TEST_F(S3CredentialsTest, RejectedCredentialsAreReplacedOnce) {
  use_process();
  const S3Credentials first = *provider_.get(transport_.wall_ms());
  for (int request = 0; request < 2; ++request) {
    transport_.elapsed_ms += kMinuteMs;
    EXPECT_TRUE(provider_.reject(first));
    EXPECT_EQ(get(), "2");
  }
}

TEST_F(S3CredentialsTest, RetriesStsAndHidesTheToken) {
  write("config",
        "[default]\nrole_arn = a:b\nweb_identity_token_file = " + directory_.file("token"));
  write("token", "\xEF\xBB\xBFjwt+1\r\n");
  transport_.responses = {
      s3_failure(400, "IDPCommunicationError"),
      s3_failure(400, "InvalidIdentityToken", "<Message>jwt+1 jwt%2B1</Message>")};
  EXPECT_THAT(get(), testing::EndsWith("InvalidIdentityToken: [token] [token]"));
  EXPECT_THAT(transport_.requests.back().body,
              testing::EndsWith("&RoleArn=a%3Ab&WebIdentityToken=jwt%2B1"));
}

}  // namespace
}  // namespace gatehouse::backup
