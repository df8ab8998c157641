// Certificates as the usual recipes for OpenSSL, cfssl and kubeadm make them.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/x509v3.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "security/trust.h"

namespace multiraft::security {
namespace {

using ::testing::HasSubstr;

class ForeignCertificateTest : public ::testing::Test {
 protected:
  using Extensions = std::map<std::string, std::string>;
  static constexpr int64_t kNow = 1'800'000'000;

  /// It has no extensions but these, and thus no key identifiers.
  static Identity make(const std::string& name, const Identity* issuer,
                       const Extensions& extensions, int64_t lifetime_s = kDaySeconds,
                       const EVP_MD* digest = EVP_sha256()) {
    Identity made =
        *issue({.common_name = name, .hosts = {}, .lifetime_s = lifetime_s}, issuer, kNow);
    X509* const certificate = made.leaf();
    while (X509_get_ext_count(certificate) > 0)
      X509_EXTENSION_free(X509_delete_ext(certificate, 0));
    for (const auto& [type, value] : extensions) {
      X509_EXTENSION* const extension =
          X509V3_EXT_nconf(nullptr, nullptr, type.c_str(), value.c_str());
      MR_ASSERT(extension != nullptr);
      X509_add_ext(certificate, extension, -1);
      X509_EXTENSION_free(extension);
    }
    X509_sign(certificate, (issuer != nullptr ? issuer->key : made.key).get(), digest);
    made.chain = *parse_certificates(to_pem(made.chain.front()));
    return made;
  }
  static Extensions with(Extensions extensions, const std::string& type, const std::string& value) {
    extensions[type] = value;
    return extensions;
  }

  Identification identify(std::vector<Certificate> chain, bool is_for_store) const {
    const auto issuers = std::make_shared<Issuers>();
    Audience audience{.has_users = !is_for_store};
    if (is_for_store) {
      audience.store = std::make_shared<CaSet>(ca_.chain);
    } else {
      issuers->of_users = CaSet(ca_.chain);
    }
    const Trust trust{.issuers = issuers, .is_confirmed = true};
    return trust.identify(chain.front().get(), stack_of(chain).get(), audience, kNow);
  }
  /// These return the reason for a refusal, or an empty string.
  std::string by_store(const Identity& client) const { return identify(client.chain, true).why; }
  std::string by_api(const Identity& client) const { return identify(client.chain, false).why; }

  const Extensions of_ca_{{"basicConstraints", "critical,CA:TRUE"}, {"keyUsage", "keyCertSign"}};
  const Extensions of_openssl_{{"basicConstraints", "CA:FALSE"},
                               {"keyUsage", "keyEncipherment,dataEncipherment"},
                               {"extendedKeyUsage", "serverAuth,clientAuth"}};
  const Extensions of_go_{{"basicConstraints", "critical,CA:FALSE"},
                          {"keyUsage", "critical,digitalSignature,keyEncipherment"},
                          {"extendedKeyUsage", "clientAuth"}};
  const Identity ca_ = make("kubernetes", nullptr, of_ca_);
};

TEST_F(ForeignCertificateTest, OfKubeadmOrWithoutExtensions_IsAccepted) {
  for (const Extensions& extensions : {of_go_, Extensions()}) {
    const Identity client = make("client", &ca_, extensions);
    EXPECT_EQ(by_store(client), "");
    EXPECT_EQ(by_api(client), "");
  }
}

TEST_F(ForeignCertificateTest, WithoutSigningUsage_IsAcceptedOnlyByStores) {
  const Identity client = make("client", &ca_, of_openssl_);
  const Identification peer = identify(client.chain, true);
  EXPECT_EQ(peer.kind, PeerKind::kStoreClient) << peer.why;
  EXPECT_THAT(peer.keys,
              ::testing::ElementsAre(key_fingerprint(client.leaf()), key_fingerprint(ca_.leaf())));
  EXPECT_THAT(by_api(client), HasSubstr("key usage lacks digitalSignature"));
}

TEST_F(ForeignCertificateTest, WithTheSubjectOfItsCa_IsAcceptedOnlyByStores) {
  const Identity client = make("kubernetes", &ca_, of_go_);
  EXPECT_EQ(by_store(client), "");
  EXPECT_THAT(by_api(client), HasSubstr("same subject as its CA"));
  const Identity intermediate = make("team", &ca_, of_ca_);
  Identity below = make("team", &intermediate, of_openssl_);
  EXPECT_THAT(by_store(below), HasSubstr("without its intermediate"));
  below.chain.push_back(intermediate.chain.front());
  EXPECT_EQ(by_store(below), "");
}

TEST_F(ForeignCertificateTest, ThatOnlyEtcdAccepts_MustPassAllOtherChecks) {
  const Identity namesake = make("kubernetes", nullptr, of_ca_);
  for (const std::string name : {"client", "kubernetes"}) {
    SCOPED_TRACE(name);
    EXPECT_THAT(by_store(make(name, &namesake, of_openssl_)), HasSubstr("CA with the same name"));
    EXPECT_THAT(by_store(make(name, nullptr, of_openssl_)), HasSubstr("another CA"));
    EXPECT_THAT(by_store(make(name, &ca_, of_openssl_, -1)), HasSubstr("expired"));
    EXPECT_THAT(by_store(make(name, &ca_, of_openssl_, kDaySeconds, EVP_sha1())),
                HasSubstr("SHA-1"));
    EXPECT_THAT(by_store(make(name, &ca_, with(of_openssl_, "extendedKeyUsage", "serverAuth"))),
                HasSubstr("extended key usage is wrong; issue it with clientAuth"));
  }
  EXPECT_THAT(by_store(make("team", &ca_, of_ca_)), HasSubstr("lacks digitalSignature"));
  const Identity client = make("client", &ca_, of_go_);
  Identity forged = make("client", &client, of_openssl_);
  forged.chain.push_back(client.chain.front());
  EXPECT_NE(by_store(forged), "");
}

TEST_F(ForeignCertificateTest, WithAWrongUsageElsewhere_IsRefusedWithThatCause) {
  const Identity intermediate = make("web", &ca_, with(of_ca_, "extendedKeyUsage", "serverAuth"));
  Identity client = make("client", &intermediate, of_go_);
  client.chain.push_back(intermediate.chain.front());
  EXPECT_THAT(by_store(client), HasSubstr("usages of its CA certificate"));
  EXPECT_THAT(by_store(make("client", &ca_, with(of_go_, "nsCertType", "server"))),
              HasSubstr("nsCertType"));
}

}  // namespace
}  // namespace multiraft::security
