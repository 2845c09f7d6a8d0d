// Configuration and messages only; nothing here opens a connection.
#include "member/backup/s3_protocol.h"
#include "tests/member/backup/support.h"

namespace gatehouse::backup {
namespace {

Result<S3Config> configure(const TargetOptions& options,
                           std::map<std::string, std::string> variables = {}) {
  variables.insert({{"AWS_ACCESS_KEY_ID", "id\n"}, {"AWS_SECRET_ACCESS_KEY", "secret"}});
  return make_s3_config(options, [&](const char* name) { return variables[name]; });
}

TEST(S3Config, ChoosesTheEndpoint) {
  EXPECT_EQ(configure({"s3://b/p"}, {{"AWS_REGION", "eu-west-1"}})->authority,
            "b.s3.eu-west-1.amazonaws.com:443");
  EXPECT_EQ(configure({"s3://a.b"})->authority, "s3.us-east-1.amazonaws.com:443");
  EXPECT_EQ(configure({"s3://b"}, {{"AWS_ENDPOINT_URL", "http://[::1]/"}})->authority, "[::1]:80");
  EXPECT_EQ(configure({"s3://b", "https://x:9"}, {{"AWS_ENDPOINT_URL", "http://y"}})->authority,
            "x:9");
}

TEST(S3Config, RefusesMistakes) {
  for (const char* endpoint : {"x:9000", "ftp://x", "https://x/path", "https://id:secret@x"}) {
    EXPECT_FALSE(configure({"s3://b", endpoint}).ok()) << endpoint;
  }
  EXPECT_FALSE(configure({"s3:///prefix"}).ok());
  EXPECT_FALSE(configure({"s3://b", "", "aes"}).ok());
  EXPECT_FALSE(configure({"s3://b", "", "AES256", "key"}).ok());
  EXPECT_FALSE(configure({"s3://b"}, {{"AWS_SECRET_ACCESS_KEY", ""}}).ok());
  EXPECT_FALSE(configure({"s3://b"}, {{"AWS_SESSION_TOKEN", "a\r\nb"}}).ok());
}

TEST(S3Config, ReadsAProfileWithBomAndCrlf) {
  const std::string file =
      "\xEF\xBB\xBF[etcd]\r\nAWS_ACCESS_KEY_ID = id\r\naws_secret_access_key=a=b\r\n"
      "# aws_access_key_id = old\r\n[default]\r\naws_access_key_id = other";
  EXPECT_EQ(parse_credentials_file(file, "etcd")->access_key, "id");
  EXPECT_EQ(parse_credentials_file(file, "etcd")->secret_key, "a=b");
  EXPECT_FALSE(parse_credentials_file(file, "default").ok());
}

TEST(S3Protocol, EncodesPathsAndSignsTheSessionToken) {
  const auto request = sign({"GET", "a b/c+d", {{"token", "x/y="}}}, *configure({"s3://b"}),
                            {"id", "secret", "session"}, kTestStartMs);
  EXPECT_EQ(request.path, "/a%20b/c%2Bd?token=x%2Fy%3D");
  EXPECT_THAT(std::string(*request.headers.get("authorization")),
              testing::HasSubstr("id/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;"
                                 "x-amz-content-sha256;x-amz-date;x-amz-security-token, "));
}

TEST(S3Protocol, OtherResponsesAreNeverTakenForAnEmptyBackup) {
  for (const char* body :
       {"", "<html/>", "<ListBucketResult>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"}) {
    EXPECT_FALSE(parse_s3_page(body, "").ok()) << body;
    EXPECT_FALSE(is_damage(parse_s3_error({.status = 404, .body = body})));
  }
}

}  // namespace
}  // namespace gatehouse::backup
