#include "backup/s3/signature.h"

#include <gtest/gtest.h>

#include "backup/s3/address.h"

namespace multiraft::s3 {
namespace {

constexpr int64_t kExampleTimeNs = 1'369'353'600 * env::kSecond;  // 2013-05-24T00:00:00Z

std::string example_url(std::string_view key, const Query& query = {}) {
  const Address address{"examplebucket", "", "", "https://examplebucket.s3.amazonaws.com", true};
  return address.url_of(key, query);
}

Headers signed_headers(const HttpRequest& request, const std::string& token = "") {
  const Credentials example{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                            token};
  return sign(request, example, "us-east-1", kExampleTimeNs).headers;
}

std::string signature_of(const HttpRequest& request) {
  const std::string header = signed_headers(request).at("authorization");
  return header.substr(header.rfind('=') + 1);
}

TEST(SignatureTest, ExamplesOfAmazonsManual_HaveTheirPublishedSignatures) {
  EXPECT_EQ(signed_headers({Method::kGet, example_url("test.txt"), "", {{"range", "bytes=0-9"}}})
                .at("authorization"),
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
            "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  const Headers headers = {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                           {"x-amz-storage-class", "REDUCED_REDUNDANCY"}};
  EXPECT_EQ(
      signature_of({Method::kPut, example_url("test$file.text"), "Welcome to Amazon S3.", headers}),
      "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
  EXPECT_EQ(signature_of({Method::kGet, example_url("", {{"lifecycle", ""}})}),
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
  EXPECT_EQ(signature_of({Method::kGet, example_url("", {{"prefix", "J"}, {"max-keys", "2"}})}),
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(SignatureTest, Host_HasOnlyAPortThatIsNotTheDefault) {
  const auto host_of = [](const char* url) {
    return signed_headers({Method::kGet, url}).at("host");
  };
  EXPECT_EQ(host_of("HTTPS://h:443/b"), "h");
  EXPECT_EQ(host_of("http://[::1]:80/b?delete="), "[::1]");
  EXPECT_EQ(host_of("http://h:443/b"), "h:443");
  EXPECT_EQ(host_of("http://h:8080/b"), "h:8080");
}

TEST(SignatureTest, SessionToken_IsSentAndSigned) {
  const Headers headers = signed_headers({Method::kGet, example_url("k")}, "a/b+c=");
  EXPECT_EQ(headers.at("x-amz-security-token"), "a/b+c=");
  EXPECT_NE(headers.at("authorization").find(";x-amz-security-token,"), std::string::npos);
}

}  // namespace
}  // namespace multiraft::s3
