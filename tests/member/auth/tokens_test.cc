#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>

#include "common/codec/base64.h"
#include "member/auth/simple_tokens.h"
#include "member/auth/web_tokens.h"

namespace gatehouse::auth {
namespace {

TEST(SimpleTokensTest, EndAWhileAfterTheirLastUse) {
  uint64_t now_ms = 1000;
  SimpleTokens tokens(300, [&] { return now_ms; });
  tokens.add("abc.1", "u");
  now_ms += 299;
  EXPECT_EQ(tokens.find("abc.1"), "u");
  now_ms += 299;
  EXPECT_EQ(tokens.find("abc.1"), "u") << "used meanwhile";
  now_ms += 300;
  EXPECT_EQ(tokens.find("abc.1"), std::nullopt);
  now_ms += 1000;
  tokens.add("def.2", "u");
  EXPECT_EQ(tokens.size(), 1U) << "the old one is swept";
  tokens.drop("u");
  EXPECT_EQ(tokens.size(), 0U);
}

TEST(SimpleTokensTest, TheIndexIsAllThatFollowsTheDot) {
  EXPECT_EQ(token_index("AbcdEfghIjklMnop.1234"), 1234U);
  for (const char* const text :
       {"", "abc", "abc.", "abc.1x", "abc.-1", "a.b.1", "abc.1.2", "abc.99999999999999999999"}) {
    EXPECT_EQ(token_index(text), std::nullopt) << text;
  }
}

class WebTokensTest : public ::testing::Test {
 protected:
  WebTokensTest() {
    std::string pattern = ::testing::TempDir() + "tokens-XXXXXX";
    directory_ = ::mkdtemp(pattern.data());
  }
  ~WebTokensTest() override { std::filesystem::remove_all(directory_); }

  std::string file(const std::string& name, const std::string& text) const {
    std::string path = directory_ + "/" + name;
    std::ofstream(path, std::ios::binary) << text;
    return path;
  }
  // What openssl writes.
  std::string key(const std::string& name, const std::string& how) const {
    std::string path = directory_ + "/" + name;
    EXPECT_EQ(std::system(("openssl " + how + " -out " + path + " 2>/dev/null").c_str()), 0) << how;
    return path;
  }
  std::unique_ptr<WebTokens> open(const std::string& algorithm, const std::string& public_key,
                                  const std::string& private_key) {
    auto made = WebTokens::open({algorithm, public_key, private_key, std::chrono::seconds(300)},
                                [this] { return now_; });
    EXPECT_TRUE(made.ok()) << made.status().to_string();
    return made.ok() ? *std::move(made) : nullptr;
  }
  static std::string encoded(const std::string& text) {
    return codec::base64_encode(text, codec::Base64Alphabet::kUrl, codec::Base64Padding::kUnpadded);
  }

  std::string directory_;
  double now_ = 1797632809;
};

TEST_F(WebTokensTest, ATokenOfEtcd) {
  const auto tokens = open("HS256", "", file("secret", "topsecret\n"));
  const std::string token =
      "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9."
      "eyJleHAiOjE3OTc2MzMxMDksInJldmlzaW9uIjo3LCJ1c2VybmFtZSI6InJvb3QifQ."
      "BmRwyVl2xrSk3fd7a_D4VXuyLBf2HN8u68jeLox1HuU";
  EXPECT_EQ(*tokens->issue({"root", 7}), token);
  const auto login = tokens->find(token);
  ASSERT_TRUE(login);
  EXPECT_EQ(login->user, "root");
  EXPECT_EQ(login->revision, 7U);
  now_ = 1797633109;
  EXPECT_FALSE(tokens->find(token)) << "it has ended";
}

TEST_F(WebTokensTest, EveryAlgorithmSignsAndItsPublicKeyVerifies) {
  const std::string rsa = key("rsa", "genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:2048");
  const struct {
    std::string algorithm;
    std::string private_key;
  } cases[] = {
      {"RS256", rsa},
      {"RS512", rsa},
      {"PS256", rsa},
      {"PS384", rsa},
      {"ES256", key("p256", "ecparam -name prime256v1 -genkey -noout")},
      {"ES384", key("p384", "ecparam -name secp384r1 -genkey -noout")},
      {"ES512", key("p521", "ecparam -name secp521r1 -genkey -noout")},
      {"EdDSA", key("ed25519", "genpkey -algorithm ed25519")},
  };
  for (const auto& [algorithm, private_key] : cases) {
    SCOPED_TRACE(algorithm);
    const std::string public_key = key(algorithm + ".pub", "pkey -pubout -in " + private_key);
    const auto signing = open(algorithm, "", private_key);
    const auto verifying = open(algorithm, public_key, "");
    ASSERT_TRUE(signing && verifying);
    ASSERT_TRUE(open(algorithm, public_key, private_key));
    const Result<std::string> token = signing->issue({"u", 5});
    ASSERT_TRUE(token.ok()) << token.status().to_string();
    for (const auto* const each : {signing.get(), verifying.get()}) {
      ASSERT_TRUE(each->find(*token));
      EXPECT_EQ(each->find(*token)->user, "u");
    }
    std::string other = *token;
    char& letter = other[other.size() - 10];
    letter = letter == 'A' ? 'B' : 'A';
    EXPECT_FALSE(verifying->find(other));
    EXPECT_EQ(verifying->issue({"u", 5}).status().message(),
              "auth: token signing attempted with verify-only key");
  }
}

TEST_F(WebTokensTest, ThreadsShareAnRsaKey) {
  const auto signature = *tls::WebSignature::open(
      "RS256", "", key("rsa", "genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:2048"));
  std::array<std::jthread, 4> threads;
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (int i = 0; i < 25; ++i) {
        const Result<std::string> made = signature->sign("text");
        ASSERT_TRUE(made.ok()) << made.status().to_string();
        ASSERT_TRUE(signature->verify("text", *made));
      }
    });
  }
}

TEST_F(WebTokensTest, APublicKeyIsNoSecretAndNoneIsNoSignature) {
  const std::string rsa = key("rsa", "genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:2048");
  const std::string public_key = key("rsa.pub", "pkey -pubout -in " + rsa);
  const auto tokens = open("RS256", public_key, "");
  const std::string claims = "." + encoded(R"({"revision":7,"username":"root"})") + ".";
  const auto by_secret = open("HS256", "", public_key);
  EXPECT_FALSE(tokens->find(*by_secret->issue({"root", 7})));
  EXPECT_FALSE(tokens->find(encoded(R"({"alg":"none"})") + claims));
  EXPECT_FALSE(tokens->find(encoded(R"({"alg":"RS256"})") + claims));
}

TEST_F(WebTokensTest, ClaimsThatAreNone) {
  const std::string secret = file("secret", "s");
  const auto tokens = open("HS256", "", secret);
  const auto signature = *tls::WebSignature::open("HS256", "", secret);
  const auto find = [&](const std::string& claims) {
    const std::string text = encoded(R"({"alg":"HS256"})") + "." + encoded(claims);
    return tokens->find(text + "." + encoded(*signature->sign(text)));
  };
  EXPECT_TRUE(find(R"({"username":"u","revision":7.9})"));
  EXPECT_EQ(find(R"({"username":"u","revision":7.9})")->revision, 7U);
  for (const char* const claims :
       {R"({"revision":7})", R"({"username":"u"})", R"({"username":1,"revision":7})",
        R"({"username":"u","revision":"7"})", R"({"username":"u","revision":7,"exp":null})",
        R"({"username":"u","revision":7,"nbf":1797632810})", "[]", ""}) {
    EXPECT_FALSE(find(claims)) << claims;
  }
}

TEST_F(WebTokensTest, AMistakeInTheOptionsIsNamed) {
  const auto refused = [&](const std::string& algorithm, const std::string& public_key,
                           const std::string& private_key) {
    const auto made = WebTokens::open({algorithm, public_key, private_key, {}}, [] { return 0; });
    return made.ok() ? "accepted" : made.status().message();
  };
  const std::string text = file("text", "no key");
  EXPECT_NE(refused("none", "", text).find("sign-method \"none\""), std::string::npos);
  EXPECT_NE(refused("HS256", text, "").find("priv-key"), std::string::npos);
  EXPECT_NE(refused("RS256", text, "").find("pub-key " + text), std::string::npos);
  EXPECT_NE(refused("RS256", "", text).find("priv-key " + text), std::string::npos);
  const std::string curve = key("p256", "ecparam -name prime256v1 -genkey -noout");
  EXPECT_NE(refused("RS256", "", curve).find("not a key for RS256"), std::string::npos);
  EXPECT_NE(refused("RS256", "", "/nowhere").find("/nowhere"), std::string::npos);
}

}  // namespace
}  // namespace gatehouse::auth
