#include "member/backup/s3/protocol.h"
#include "tests/member/backup/s3_support.h"

namespace gatehouse::backup {
namespace {

using testing::HasSubstr;

std::string describe_bucket(const TargetOptions& options, const S3Variables& variables = {}) {
  const S3Config config = *configure_s3(options, variables);
  const S3Endpoint endpoint = config.bucket_endpoint(config.region);
  return endpoint.address + " " + endpoint.host + endpoint.path;
}

TEST(S3Config, ChoosesTheEndpoint) {
  EXPECT_EQ(describe_bucket({"s3://b/p"}, {{"AWS_REGION", "eu-west-1"}}),
            "https://b.s3.eu-west-1.amazonaws.com:443 b.s3.eu-west-1.amazonaws.com");
  EXPECT_THAT(describe_bucket({"s3://a.b"}), HasSubstr(" s3.us-east-1.amazonaws.com/a.b"));
  EXPECT_EQ(describe_bucket({"s3://b"}, {{"AWS_ENDPOINT_URL", "http://[::1]/"}}),
            "http://[::1]:80 [::1]/b");
  EXPECT_EQ(describe_bucket({"s3://b", "https://x:80"}, {{"AWS_ENDPOINT_URL", "http://y"}}),
            "https://x:80 x:80/b");
  EXPECT_EQ(describe_bucket({"s3://b", "HTTPS://X:443/v1/S3/"}), "https://x:443 x/v1/S3/b");
  EXPECT_EQ(configure_s3({"s3://b"}, {{"AWS_REGION", "cn-north-1"}})->sts_endpoint()->host,
            "sts.cn-north-1.amazonaws.com.cn");
  EXPECT_THAT(describe_bucket({"s3://b"}, {{"AWS_REGION", "eusc-de-east-1"}}),
              testing::EndsWith(" b.s3.eusc-de-east-1.amazonaws.eu"));
  EXPECT_THAT(describe_bucket({"s3://b"}, {{"AWS_REGION", "us-isob-east-1"}}),
              testing::EndsWith(" b.s3.us-isob-east-1.sc2s.sgov.gov"));
  EXPECT_FALSE(configure_s3({"s3://b", "https://x"})->sts_endpoint().ok());
}

TEST(S3Config, RefusesMistakes) {
  for (const char* endpoint : {"x:9000", "ftp://x", "https://x/?a", "https://id:secret@x", "/"}) {
    EXPECT_FALSE(configure_s3({"s3://b", endpoint}).ok()) << endpoint;
  }
  EXPECT_FALSE(configure_s3({"s3:///prefix"}).ok());
  EXPECT_FALSE(configure_s3({"s3://b", "", "aes"}).ok());
  EXPECT_FALSE(configure_s3({"s3://b", "", "AES256", "key"}).ok());
  EXPECT_EQ(configure_s3({"s3://b", "", "aws:kms:dsse", "key"})->sse, "aws:kms:dsse");
}

TEST(S3Config, ARegionFromAResponseCannotNameAnotherDomain) {
  const S3Config config = *configure_s3({"s3://b"});
  EXPECT_TRUE(config.accepts_region("ap-south-1"));
  for (const char* region :
       {"", "x.example/", "x.example", "x:1#", "cn-north-1", "eusc-de-east-1"}) {
    EXPECT_FALSE(config.accepts_region(region)) << region;
  }
}

TEST(S3Protocol, EncodesPathsAndSignsTheSessionToken) {
  const auto request = sign({"GET", "a b/c+d", {{"token", "x/y="}}}, {"", "b.x", ""}, "us-east-1",
                            {"id", "secret", "session"}, ScriptedS3Transport::kStartMs);
  EXPECT_EQ(request.path, "/a%20b/c%2Bd?token=x%2Fy%3D");
  EXPECT_EQ(request.headers.get("host"), "b.x");
  EXPECT_THAT(std::string(*request.headers.get("authorization")),
              HasSubstr("id/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;"
                        "x-amz-content-sha256;x-amz-date;x-amz-security-token, "));
}

TEST(S3Protocol, OtherResponsesAreNeverTakenForAnEmptyBackup) {
  for (const char* body :
       {"", "<html/>", "<ListBucketResult>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"}) {
    EXPECT_FALSE(parse_s3_page(body, "").ok()) << body;
    EXPECT_FALSE(is_damage(parse_s3_error({.status = 404, .body = body}).status));
  }
}

class S3TargetTest : public testing::Test {
 protected:
  S3TargetTest() {
    auto transport = std::make_unique<ScriptedS3Transport>();
    server_ = transport.get();
    target_ =
        open_s3_target(*configure_s3({"s3://b/p", "http://127.0.0.1:1"}), {}, std::move(transport));
  }

  static httpio::Response page(const std::string& key, const std::string& next = "") {
    std::string xml = key.empty() ? "" : "<Contents><Key>" + key + "</Key></Contents>";
    if (!next.empty())
      xml += "<IsTruncated>true</IsTruncated><NextContinuationToken>" + next +
             "</NextContinuationToken>";
    return {.status = 200, .body = "<ListBucketResult>" + xml + "</ListBucketResult>"};
  }

  ScriptedS3Transport* server_;
  std::unique_ptr<Target> target_;
};

TEST_F(S3TargetTest, RetriesTransientFailuresQuickly) {
  server_->responses = {s3_failure(500, "InternalError"), unavailable("reset"),
                        s3_failure(400, "BadDigest"), s3_failure(200, "InternalError")};
  EXPECT_TRUE(target_->put("k", "abc").ok());
  EXPECT_EQ(server_->requests.size(), 5U);
  EXPECT_EQ(server_->requests.back().body, "abc");
  EXPECT_EQ(server_->last_header("content-md5"), "kAFQmDzST7DWlj99KOF/cg==");
  EXPECT_LT(server_->elapsed_ms, 500U);
}

TEST_F(S3TargetTest, SlowsDownAndGivesUp) {
  server_->responses.assign(20, s3_failure(503, "SlowDown"));
  EXPECT_EQ(target_->put("k", "v"), unavailable("PUT s3://b/p/k: HTTP 503: SlowDown"));
  EXPECT_EQ(server_->requests.size(), 4U);
  EXPECT_EQ(server_->elapsed_ms, 3500U);
}

TEST_F(S3TargetTest, DoesNotRepeatRefusalsOrTheLastTimeout) {
  server_->responses = {s3_failure(403, "AccessDenied"), s3_failure(403, "InvalidAccessKeyId")};
  EXPECT_EQ(target_->remove("k").code(), StatusCode::kPermissionDenied);
  EXPECT_FALSE(target_->remove("k").ok());
  server_->hangs = true;
  EXPECT_FALSE(target_->remove("k").ok());
  EXPECT_EQ(server_->requests.size(), 3U);
}

TEST_F(S3TargetTest, RemembersTheRegionAndTheServersTime) {
  httpio::Response skewed = s3_failure(403, "RequestTimeTooSkewed");
  skewed.headers.add("date", "Tue, 14 Nov 2023 10:00:00 GMT");
  server_->responses = {
      s3_failure(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>"), skewed};
  EXPECT_TRUE(target_->put("k", "v").ok());
  EXPECT_TRUE(target_->put("k", "v").ok());
  EXPECT_EQ(server_->requests.size(), 4U);
  EXPECT_THAT(server_->last_header("authorization"), HasSubstr("/eu-west-1/"));
  EXPECT_EQ(server_->last_header("x-amz-date"), "20231114T100000Z");
}

TEST_F(S3TargetTest, RedirectsAreBoundedAndNeverLeaveTheEndpoint) {
  for (const char* region : {"a", "b", "a", "b"}) {
    server_->responses.emplace_back(httpio::Response{
        .status = 307,
        .headers = {{"location", "http://127.0.0.1:2/"}, {"x-amz-bucket-region", region}}});
  }
  EXPECT_THAT(target_->put("k", "v").message(), HasSubstr("not followed"));
  EXPECT_EQ(server_->addresses, std::vector<std::string>(3, "http://127.0.0.1:1"));
}

TEST_F(S3TargetTest, ADeniedKeyIsMissingOnlyIfAListingSaysSo) {
  const httpio::Response denied = s3_failure(403, "AccessDenied");
  server_->responses = {denied, page("p/g/header"), denied, page("", "1"), page("p/g/head"), denied,
                        denied};
  EXPECT_EQ(target_->get("g/head", 0).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(target_->get("g/head", 0).status().code(), StatusCode::kPermissionDenied);
  EXPECT_THAT(target_->get("g/head", 0).status().message(), HasSubstr("s3:ListBucket"));
}

TEST_F(S3TargetTest, ListsAcrossEmptyPagesButNotInCircles) {
  server_->responses = {page("p/a", "1"), page("", "2"), s3_failure(500, ""), page("p/b")};
  EXPECT_EQ(target_->list("", "")->size(), 2U);
  server_->responses = {page("p/a", "1"), page("p/b", "2"), page("p/a", "1")};
  EXPECT_THAT(target_->list("", "").status().message(), HasSubstr("repeats"));
}

TEST_F(S3TargetTest, StartsAfterTheGivenNameAndRepeatsABrokenPage) {
  const httpio::Response broken{.status = 200, .body = "<ListBucketResult><Contents>"};
  server_->responses = {page("p/g/7", "1"), broken, page("p/g/8")};
  EXPECT_EQ(target_->list("g", "6")->size(), 2U);
  EXPECT_THAT(server_->requests.front().path, HasSubstr("&start-after=p%2Fg%2F6"));
  server_->responses.assign(4, broken);
  EXPECT_THAT(target_->list("g", "").status().message(), HasSubstr("not an S3 listing"));
}

TEST_F(S3TargetTest, AMemberWaitsLongerAfterEachTimeout) {
  server_->hangs = true;
  const auto wait_ms = [this](const std::string& directory) {
    const uint64_t before_ms = server_->elapsed_ms;
    EXPECT_FALSE(target_->list(directory, "").ok());
    return server_->elapsed_ms - before_ms;
  };
  EXPECT_LT(wait_ms("g/log"), 15'000U);
  for (int i = 0; i < 5; ++i) wait_ms("g/log");
  EXPECT_LT(wait_ms(""), 15'000U);
  for (int i = 0; i < 2; ++i) wait_ms("");
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(wait_ms("g/log"), testing::AllOf(testing::Ge(600'000U), testing::Lt(615'000U)));
    EXPECT_THAT(wait_ms(""), testing::AllOf(testing::Ge(60'000U), testing::Lt(65'000U)));
  }
  EXPECT_LT(wait_ms("g/parts"), 15'000U);
}

TEST_F(S3TargetTest, ContinuesAShortRange) {
  server_->responses = {httpio::Response{206, "", {{"content-range", "bytes 0-1/3"}}, "ab"},
                        httpio::Response{206, "", {{"content-range", "bytes 2-2/3"}}, "c"}};
  EXPECT_EQ(*target_->get("k", 0), "abc");
}

}  // namespace
}  // namespace gatehouse::backup
