// These tests send no request. tests/cluster/test_s3_roles.py has mocks of the providers.

#include "backup/s3/credential_source.h"

#include <gtest/gtest.h>

#include <map>

#include "backup/s3/role.h"
#include "env/sim/sim_environment.h"

namespace multiraft::s3 {
namespace {

class CredentialSourceTest : public testing::Test {
 protected:
  Result<Credentials> issue() {
    ++fetches_;
    MR_RETURN_IF_ERROR(failure_);
    Credentials issued{std::to_string(fetches_), "secret", "token"};
    if (lifetime_s_) issued.expires_ns = env_.clock().wall_ns() + *lifetime_s_ * env::kSecond;
    return issued;
  }
  /// Returns the key that is in use once a renewal that is due has finished.
  std::string key_after(int64_t seconds) {
    env_.advance(seconds * env::kSecond);
    (void)source_.current();
    env_.run_until_idle();
    return source_.current()->access_key_id;
  }

  env::SimEnvironment env_{1};
  std::optional<int64_t> lifetime_s_ = 3600;
  Status failure_;
  int fetches_ = 0;
  CredentialSource source_{env_,
                           {CredentialOrigin::Kind::kProvider, "it", [this] { return issue(); }}};
};

TEST_F(CredentialSourceTest, Credentials_AreRenewedAfterHalfOfTheirLifetime) {
  EXPECT_EQ(key_after(0), "1");
  EXPECT_EQ(key_after(1799), "1");
  lifetime_s_.reset();
  EXPECT_EQ(key_after(1), "2");
  EXPECT_EQ(key_after(1'000'000), "2");
}

TEST_F(CredentialSourceTest, ValidCredentials_AreUsedWhileOneRenewalRuns) {
  EXPECT_EQ(key_after(0), "1");
  env_.advance(1800 * env::kSecond);
  EXPECT_EQ(source_.current()->access_key_id, "1");
  EXPECT_EQ(source_.current()->access_key_id, "1");
  EXPECT_EQ(fetches_, 1);
  env_.run_until_idle();
  EXPECT_EQ(source_.current()->access_key_id, "2");
  EXPECT_EQ(fetches_, 2);
}

TEST_F(CredentialSourceTest, CredentialsThatExpiredWhileIdle_AreReplacedBeforeTheNextRequest) {
  EXPECT_EQ(key_after(0), "1");
  env_.advance(3600 * env::kSecond);
  EXPECT_EQ(source_.current()->access_key_id, "2");
}

TEST_F(CredentialSourceTest, FailedRenewal_KeepsTheOldOnes_AndIsRetriedAfterAPause) {
  failure_ = {StatusCode::kUnavailable, "down"};
  EXPECT_EQ(source_.current().status().message(), "no credentials from it: down");
  failure_ = Status::ok();
  EXPECT_EQ(key_after(0), "2");
  failure_ = {StatusCode::kIoError, "down"};
  EXPECT_EQ(key_after(1800), "2");
  failure_ = Status::ok();
  EXPECT_EQ(key_after(9), "2");
  EXPECT_EQ(key_after(1), "4");
}

TEST_F(CredentialSourceTest, ClockThatIsAhead_DoesNotCauseAFetchForEachRequest) {
  lifetime_s_ = -60;
  EXPECT_EQ(key_after(0), "1");
  EXPECT_EQ(key_after(9), "1");
  EXPECT_EQ(key_after(1), "2");
}

TEST_F(CredentialSourceTest, ManyRejectionsOfTheSameCredentials_CauseOneFetch) {
  const Credentials first = *source_.current();
  EXPECT_EQ(source_.replace(first)->access_key_id, "2");
  EXPECT_EQ(source_.replace(first)->access_key_id, "2");
}

Result<std::optional<Role>> role_with(std::map<std::string, std::string> variables,
                                      const std::string& region = "eu-west-1") {
  return find_role(
      {.url = "", .variable = [&](const std::string& name) { return variables[name]; }}, region);
}

TEST(RoleTest, WebIdentity_UsesTheStsOfItsRegion) {
  EXPECT_FALSE(role_with({{"AWS_ROLE_ARN", "arn"}})->has_value());
  EXPECT_FALSE(role_with({{"AWS_WEB_IDENTITY_TOKEN_FILE", "f"}}));
  const std::map<std::string, std::string> both = {{"AWS_WEB_IDENTITY_TOKEN_FILE", "f"},
                                                   {"AWS_ROLE_ARN", "arn"}};
  EXPECT_EQ(role_with(both)->value_or(Role()).url, "https://sts.eu-west-1.amazonaws.com");
  EXPECT_EQ(role_with(both, "cn-north-1")->value_or(Role()).url,
            "https://sts.cn-north-1.amazonaws.com.cn");
  EXPECT_EQ(role_with(both, "eusc-de-east-1")->value_or(Role()).url,
            "https://sts.eusc-de-east-1.amazonaws.eu");
}

TEST(RoleTest, ContainerToken_LeavesTheMachineOnlyOverTls) {
  const auto accepts = [](const char* url) {
    return role_with({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}).is_ok();
  };
  for (const char* const url :
       {"https://a.example/c", "http://localhost", "http://[::1]", "http://[::1]:81/c",
        "http://127.0.0.1:81/c?d=@", "http://127.0.0.2", "http://127.255.0.9:81/c"}) {
    EXPECT_TRUE(accepts(url)) << url;
  }
  for (const char* const url :
       {"http://a.example/c", "http://127.0.0.1.example", "http://localhost:1@a.example/",
        "http://localhost/ c", "https://", "file:///c", "localhost", "http://127.0.0.256",
        "http://127.a.b.example", "http://128.0.0.1"}) {
    EXPECT_FALSE(accepts(url)) << url;
  }
  const char* const relative = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  EXPECT_TRUE(role_with({{relative, "/v2/c"}})->value_or(Role()).url.ends_with(".2/v2/c"));
  EXPECT_FALSE(role_with({{relative, "@a.example/"}}));
}

TEST(IssuedCredentialsTest, EachIssuer_HasItsFormat) {
  const Credentials expected{"id", "a/b", "t", 1'369'353'600 * env::kSecond};
  EXPECT_EQ(*parse_issued_credentials(
                R"({"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "a\/b",
                    "SessionToken": "t", "Expiration": "2013-05-24T02:00:00.000+02:00"})",
                Issuer::kProcess),
            expected);
  EXPECT_EQ(*parse_issued_credentials(R"({"AccessKeyId": "id", "SecretAccessKey": "a/b",
                                          "Token": "t", "Expiration": "2013-05-24T00:00:00Z"})",
                                      Issuer::kContainer),
            expected);
  EXPECT_EQ(*parse_issued_credentials(
                "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
                "<SessionToken>t</SessionToken><SecretAccessKey>a/b</SecretAccessKey><Expiration>"
                "2013-05-24T00:00:00Z</Expiration><AccessKeyId>id</AccessKeyId></Credentials>"
                "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
                Issuer::kSts),
            expected);
  EXPECT_EQ(
      *parse_issued_credentials(
          R"({"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "s", "Expiration": null})",
          Issuer::kProcess),
      (Credentials{"id", "s", ""}));
}

TEST(IssuedCredentialsTest, InvalidOutput_IsRefusedWithoutRepeatingIt) {
  const std::string keys = R"({"AccessKeyId": "id", "SecretAccessKey": "hunter2", "Version": )";
  for (const std::string& output :
       {std::string("hunter2"), std::string(R"({"Version": 1})"), keys + "1", keys + "2}",
        keys + R"(1, "Expiration": "hunter2"})", keys + R"(1, "Expiration": 1369353600})",
        keys + R"(1, "SessionToken": "hunter2\r\na: b"})"}) {
    const Status status = parse_issued_credentials(output, Issuer::kProcess).status();
    EXPECT_FALSE(status) << output;
    EXPECT_EQ(status.message().find("hunter2"), std::string::npos);
  }
}

}  // namespace
}  // namespace multiraft::s3
