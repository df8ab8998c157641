// These tests send no request. tests/cluster/test_s3.py tests the protocol.

#include <gtest/gtest.h>

#include <map>

#include "backup/s3/address.h"
#include "backup/s3/credential_source.h"
#include "backup/s3/credentials.h"
#include "backup/s3/responses.h"

namespace multiraft::s3 {
namespace {

Options options_with(std::string url, std::map<std::string, std::string> variables = {}) {
  return {.url = std::move(url),
          .variable = [variables = std::move(variables)](const std::string& name) mutable {
            return variables[name];
          }};
}

std::string url_of_key(const Options& options) { return resolve_address(options)->url_of("k", {}); }

TEST(AddressTest, Amazon_HasTheBucketInTheHostIfItsCertificateAllowsThat) {
  EXPECT_EQ(url_of_key(options_with("s3://b")), "https://b.s3.us-east-1.amazonaws.com/k");
  EXPECT_EQ(url_of_key(options_with("s3://a.b/p", {{"AWS_DEFAULT_REGION", "eu-west-1"}})),
            "https://s3.eu-west-1.amazonaws.com/a.b/k");
  EXPECT_EQ(url_of_key(options_with("s3://b/", {{"AWS_REGION", "cn-north-1"}})),
            "https://b.s3.cn-north-1.amazonaws.com.cn/k");
}

TEST(AddressTest, Endpoint_ComesFromTheOptionBeforeTheVariables) {
  Options options = options_with(
      "s3://b", {{"AWS_ENDPOINT_URL", "http://all"}, {"AWS_ENDPOINT_URL_S3", "http://s3:9000/"}});
  EXPECT_EQ(url_of_key(options), "http://s3:9000/b/k");
  options.endpoint = "https://{bucket}.example.com";
  EXPECT_EQ(url_of_key(options), "https://b.example.com/k");
  EXPECT_EQ(resolve_address(options)->url_of("", {{"prefix", "a b/+~"}, {"delete", ""}}),
            "https://b.example.com/?delete=&prefix=a%20b%2F%2B~");
}

TEST(AddressTest, InvalidSetting_IsRefusedWithoutRepeatingIt) {
  const auto expect_refused = [](const Options& options) {
    const Status status = resolve_address(options).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << options.url << options.endpoint;
    EXPECT_EQ(status.message().find("hunter2"), std::string::npos);
  };
  for (const char* const url :
       {"s3://", "s3:///p", "s3://../p", "s3://id:hunter2@b/p", "s3://host:9000/b", "s3://b//p",
        "s3://b/p/../q", "s3://b/p\n", "s3://b/\xff"}) {
    expect_refused(options_with(url));
  }
  expect_refused(options_with("s3://b/" + std::string(801, 'p')));
  expect_refused(options_with("s3://b", {{"AWS_REGION", "example.com/"}}));
  for (const char* const endpoint : {"host:9000", "ftp://host", "http://", "http:///b",
                                     "http://id:hunter2@host", "http://host?token=hunter2"}) {
    Options options = options_with("s3://b");
    options.endpoint = endpoint;
    expect_refused(options);
  }
}

TEST(CredentialsTest, Profile_IsReadAsEditorsSaveIt) {
  const std::string file =
      "\xef\xbb\xbf# comment\r\nAWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=\"se#cret\"\r\n"
      "[profile backup] ; comment\n; comment\nregion = eu-west-1\naws_access_key_id = id2\n"
      "aws_secret_access_key = a/b+c\naws_session_token = dA==";
  EXPECT_EQ(parse_profile(file, "default")->keys, (Credentials{"id", "se#cret", ""}));
  EXPECT_EQ(parse_profile(file, "backup")->keys, (Credentials{"id2", "a/b+c", "dA=="}));
  EXPECT_FALSE(parse_profile(file, "other"));
}

TEST(CredentialsTest, Process_IsKeptAsItIsWritten_UnlessTheProfileHasKeys) {
  const std::string file = "credential_process = \"/a b\" c='#'\n";
  EXPECT_EQ(parse_profile(file, "default")->process, "\"/a b\" c='#'");
  EXPECT_FALSE(parse_profile(file, "other"));
  EXPECT_EQ(
      parse_profile(file + "aws_access_key_id=i\naws_secret_access_key=s", "default")->process, "");
}

TEST(CredentialsTest, InvalidFile_IsRefusedWithoutRepeatingIt) {
  for (const char* const file :
       {"", "id:hunter2", "aws_secret_access_key=hunter2",
        "aws_access_key_id=id\naws_secret_access_key=\"hunter2",
        "aws_access_key_id=hunter2 x\naws_secret_access_key=s", "\xff\xfehunter2"}) {
    const Status status = parse_profile(file, "default").status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << file;
    EXPECT_EQ(status.message().find("hunter2"), std::string::npos);
  }
}

Result<Options> with_profile(const Options& options, const std::string& lines) {
  const Result<Profile> profile =
      parse_profile("aws_access_key_id = id\naws_secret_access_key = s\n" + lines, "default");
  if (!profile) return profile.status();
  return apply_profile(options, SelectedProfile{"config", "default", *profile});
}

void expect_setting_refused(const Result<Options>& result, const std::string& name) {
  EXPECT_EQ(result.status().code(), StatusCode::kInvalidArgument) << name;
  EXPECT_NE(result.status().message().find(" has " + name + ","), std::string::npos) << name;
  EXPECT_EQ(result.status().message().find("hunter2"), std::string::npos);
}

TEST(ProfileTest, RegionAndCaBundle_AreUsed_UnlessAFlagOrAVariableSetsThem) {
  const std::string lines = "region = eu-west-1\nca_bundle = /ca.pem\nsts =\n  region = nested\n";
  const auto region_of = [&](const Options& options) {
    return resolve_address(*with_profile(options, lines))->region;
  };
  Options options = options_with("s3://b");
  EXPECT_EQ(region_of(options), "eu-west-1");
  EXPECT_EQ(with_profile(options, lines)->variable("AWS_CA_BUNDLE"), "/ca.pem");
  options = options_with("s3://b", {{"AWS_DEFAULT_REGION", "variable"}, {"AWS_CA_BUNDLE", "/v"}});
  EXPECT_EQ(region_of(options), "variable");
  EXPECT_EQ(with_profile(options, lines)->variable("AWS_CA_BUNDLE"), "/v");
  options.region = "flag";
  EXPECT_EQ(region_of(options), "flag");
}

TEST(ProfileTest, OtherIdentity_IsRefusedByName_OnlyInTheSelectedProfile) {
  for (const std::string name : {"role_arn", "source_profile", "credential_source",
                                 "web_identity_token_file", "sso_session", "sso_start_url"}) {
    expect_setting_refused(with_profile(options_with("s3://b"), name + " = hunter2"), name);
    EXPECT_TRUE(with_profile(options_with("s3://b"), "[profile other]\n" + name + " = x"));
  }
}

TEST(ProfileTest, OtherServer_IsRefusedByName_UnlessTheEndpointIsGiven) {
  const Options with_variable = options_with("s3://b", {{"AWS_ENDPOINT_URL", "http://s3"}});
  Options with_flag = with_variable;
  with_flag.endpoint = "http://flag";
  for (const auto& [name, lines] : std::map<std::string, std::string>{
           {"endpoint_url", "s3 =\n  multipart_threshold = 1\nendpoint_url = http://hunter2"},
           {"services", "services = private"},
           {"use_fips_endpoint", "USE_FIPS_ENDPOINT = true"},
           {"s3.endpoint_url", "s3 =\n\tendpoint_url = http://hunter2"},
           {"s3.use_accelerate_endpoint", "s3 =\n  use_accelerate_endpoint = true"}}) {
    expect_setting_refused(with_profile(options_with("s3://b"), lines), name);
    EXPECT_TRUE(with_profile(with_variable, lines));
    EXPECT_TRUE(with_profile(with_flag, lines));
  }
  const std::string ignoring = "ignore_configured_endpoint_urls = true";
  expect_setting_refused(with_profile(with_variable, ignoring), "ignore_configured_endpoint_urls");
  EXPECT_TRUE(with_profile(with_flag, ignoring));
  EXPECT_TRUE(with_profile(options_with("s3://b"), "use_fips_endpoint = False\noutput = json"));
}

TEST(ResponsesTest, Listing_IsAcceptedOnlyIfComplete) {
  const std::string body =
      "\n <?xml version=\"1.0\"?><ListBucketResult><Prefix>p/</Prefix><IsTruncated>true"
      "</IsTruncated><Contents><Key> a&amp;&#xfc; </Key><Size>1</Size></Contents><CommonPrefixes>"
      "<Prefix>p/d/</Prefix></CommonPrefixes><NextContinuationToken>t</NextContinuationToken>"
      "</ListBucketResult>";
  const ListPage page = *parse_list_page(body);
  EXPECT_EQ(page.keys, std::vector<std::string>{" a&\xc3\xbc "});
  EXPECT_EQ(page.prefixes, std::vector<std::string>{"p/d/"});
  EXPECT_EQ(page.next_token, "t");
  for (size_t size = 0; size < body.size(); ++size) {
    EXPECT_FALSE(parse_list_page(body.substr(0, size))) << size;
  }
  EXPECT_FALSE(parse_list_page("<ListAllMyBucketsResult/>"));
}

TEST(ResponsesTest, EntitiesAndDeepNesting_AreRefused) {
  EXPECT_EQ(parse_error_body("<Error><Code>x</Code></Error>").value_or(ErrorBody()).code, "x");
  EXPECT_FALSE(parse_error_body("<!DOCTYPE e [<!ENTITY e 'x'>]><Error><Code>&e;</Code></Error>"));
  std::string nested = "<a/>";
  for (int depth = 0; depth < 1000; ++depth) nested.insert(0, "<a>").append("</a>");
  EXPECT_FALSE(parse_error_body("<Error><Code>x</Code>" + nested + "</Error>"));
}

}  // namespace
}  // namespace multiraft::s3
