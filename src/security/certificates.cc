#include "security/certificates.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "base/assert.h"
#include "security/digest.h"
#include "security/names.h"

namespace multiraft::security {
namespace {

constexpr int64_t kAuthorityLifetimeSeconds = 3'653 * kDaySeconds;
constexpr int kSerialBits = 127;
/// 112 bits: RSA keys of 2048 bits or more, and no SHA-1.
constexpr int kAuthenticationLevel = 2;

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;

Bio reader_of(std::string_view text) {
  Bio bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())),
          BIO_free);
  MR_ASSERT(bio != nullptr);
  return bio;
}

template <class Write>
std::string written_by(Write write) {
  const Bio bio(BIO_new(BIO_s_mem()), BIO_free);
  const bool written = bio && write(bio.get()) == 1;
  MR_ASSERT_MSG(written, "OpenSSL does not write PEM");
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<size_t>(size)};
}

/// Without it OpenSSL would ask at the terminal.
int no_password(char*, int, int, void*) { return -1; }

int64_t seconds_of(const ASN1_TIME* moment) {
  std::tm parts{};
  return ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

std::string text_of(const ASN1_STRING* string) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, string);
  if (size < 0) return {};
  std::string text(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  OPENSSL_free(bytes);
  return text;
}

bool set_random_serial(X509* certificate) {
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> serial(BN_new(), BN_free);
  return serial && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr;
}

std::vector<std::pair<int, std::string>> extensions_for(const Subject& subject) {
  const bool is_authority = subject.use == Subject::Use::kAuthority;
  std::vector<std::pair<int, std::string>> extensions = {
      {NID_basic_constraints, is_authority ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE"},
      {NID_key_usage, is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature"},
      {NID_subject_key_identifier, "hash"}};
  if (is_authority) return extensions;
  extensions.emplace_back(NID_authority_key_identifier, "keyid,issuer");
  extensions.emplace_back(NID_ext_key_usage, subject.use == Subject::Use::kNode
                                                 ? "serverAuth,clientAuth"
                                                 : "clientAuth");
  std::string names;
  for (const std::string& host : subject.hosts) {
    const bool is_address = is_ip_address(host);
    MR_ASSERT(is_address || is_dns_name(host));
    names.append(names.empty() ? "" : ",").append(is_address ? "IP:" : "DNS:").append(host);
  }
  if (!names.empty()) extensions.emplace_back(NID_subject_alt_name, std::move(names));
  return extensions;
}

bool add_extensions(X509* certificate, X509* issuer, const Subject& subject) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions_for(subject)) {
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str());
    const bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    if (!added) return false;
  }
  return true;
}

/// Edwards curves bring their own.
const EVP_MD* digest_for(const EVP_PKEY* key) {
  return EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "ED448") ? nullptr : EVP_sha256();
}

/// A copy without a key usage, and with another subject than its issuer. The subject is extended at
/// its end, so that the name constraints of a CA still apply. Null after an error.
Certificate ordinary_copy_of(const X509* original) {
  Certificate copy(X509_dup(original), X509_free);
  const std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)> subject(
      X509_NAME_dup(X509_get_subject_name(original)), X509_NAME_free);
  const auto* mark = reinterpret_cast<const unsigned char*>("copy");
  if (!copy || !subject ||
      X509_NAME_add_entry_by_NID(subject.get(), NID_dnQualifier, MBSTRING_ASC, mark, -1, -1, 0) !=
          1 ||
      X509_set_subject_name(copy.get(), subject.get()) != 1) {
    ERR_clear_error();
    return nullptr;
  }
  const int usage = X509_get_ext_by_NID(copy.get(), NID_key_usage, -1);
  if (usage >= 0) X509_EXTENSION_free(X509_delete_ext(copy.get(), usage));
  return copy;
}

}  // namespace

Result<std::vector<Certificate>> parse_certificates(std::string_view pem) {
  const Bio bio = reader_of(pem);
  std::vector<Certificate> certificates;
  ERR_clear_error();
  while (X509* certificate = PEM_read_bio_X509(bio.get(), nullptr, no_password, nullptr)) {
    certificates.emplace_back(certificate, X509_free);
  }
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string why = take_openssl_error();
  if (!at_end) {
    return Status(StatusCode::kInvalidArgument, "has a damaged PEM certificate (" + why + ")");
  }
  if (certificates.empty()) {
    return Status(StatusCode::kInvalidArgument, "is not PEM, or has no certificate");
  }
  return certificates;
}

Result<PrivateKey> parse_private_key(std::string_view pem) {
  const Bio bio = reader_of(pem);
  EVP_PKEY* key = PEM_read_bio_PrivateKey(bio.get(), nullptr, no_password, nullptr);
  ERR_clear_error();
  if (key != nullptr) return PrivateKey(key, EVP_PKEY_free);
  return Status(StatusCode::kInvalidArgument,
                pem.find("ENCRYPTED") != std::string_view::npos
                    ? "is protected by a password; remove it with `openssl pkey`"
                    : "is not PEM, or has no private key");
}

std::string to_pem(const Certificate& certificate) {
  return written_by([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); });
}

std::string to_pem(const std::vector<Certificate>& certificates) {
  std::string pem;
  for (const Certificate& each : certificates) pem += to_pem(each);
  return pem;
}

std::string to_pem(const PrivateKey& key) {
  return written_by([&](BIO* bio) {
    return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

bool key_belongs_to(const PrivateKey& key, const Certificate& certificate) {
  const bool belongs = X509_check_private_key(certificate.get(), key.get()) == 1;
  ERR_clear_error();
  return belongs;
}

int64_t valid_from(const X509* certificate) { return seconds_of(X509_get0_notBefore(certificate)); }
int64_t valid_until(const X509* certificate) { return seconds_of(X509_get0_notAfter(certificate)); }

std::string common_name_of(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return {};
  return text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
}

std::vector<std::string> names_of(const X509* certificate) {
  std::vector<std::string> names;
  auto* alternatives = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(alternatives, i);
    if (name->type == GEN_DNS || name->type == GEN_URI) names.push_back(text_of(name->d.ia5));
  }
  GENERAL_NAMES_free(alternatives);
  names.push_back(common_name_of(certificate));
  std::erase(names, std::string());
  return names;
}

std::string key_fingerprint(const X509* certificate) {
  unsigned char* der = nullptr;
  const int size = std::max(0, i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der));
  std::string hash = sha256_text({reinterpret_cast<const char*>(der), static_cast<size_t>(size)});
  OPENSSL_free(der);
  return hash;
}

std::vector<std::string> hosts_of(const X509* certificate) {
  std::vector<std::string> hosts;
  auto* alternatives = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(alternatives, i);
    if (name->type == GEN_DNS) hosts.push_back(text_of(name->d.ia5));
    const int bytes = name->type == GEN_IPADD ? ASN1_STRING_length(name->d.ip) : 0;
    if (bytes != 4 && bytes != 16) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    inet_ntop(bytes == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(name->d.ip), text.data(),
              INET6_ADDRSTRLEN);
    hosts.emplace_back(text.data());
  }
  GENERAL_NAMES_free(alternatives);
  return hosts;
}

std::string date_text(int64_t seconds) {
  const std::time_t moment = seconds;
  std::tm parts{};
  gmtime_r(&moment, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%SZ", &parts)};
}

std::string take_openssl_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "no reason is known";
}

std::string random_secret() {
  std::array<unsigned char, 32> bytes{};
  const int made = RAND_priv_bytes(bytes.data(), static_cast<int>(bytes.size()));
  MR_ASSERT_MSG(made == 1, "OpenSSL has no random numbers");
  return hex_digits_of(bytes);
}

Result<Identity> issue(const Subject& subject, const Identity* issuer, int64_t now) {
  const Identity made{
      {Certificate(X509_new(), X509_free)},
      subject.key ? subject.key
                  : PrivateKey(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free)};
  const Identity& signer = issuer != nullptr ? *issuer : made;
  X509* certificate = made.leaf();
  const auto* name = reinterpret_cast<const unsigned char*>(subject.common_name.c_str());
  const bool ok =
      certificate != nullptr && made.key && X509_set_version(certificate, X509_VERSION_3) == 1 &&
      set_random_serial(certificate) &&
      X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8,
                                 name, -1, -1, 0) == 1 &&
      X509_set_issuer_name(certificate, X509_get_subject_name(signer.leaf())) == 1 &&
      ASN1_TIME_set(X509_getm_notBefore(certificate), now - kDaySeconds) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(certificate), now + subject.lifetime_s) != nullptr &&
      X509_set_pubkey(certificate, made.key.get()) == 1 &&
      add_extensions(certificate, signer.leaf(), subject) &&
      X509_sign(certificate, signer.key.get(), digest_for(signer.key.get())) > 0;
  if (ok) return made;
  return Status(StatusCode::kInvalidArgument,
                "no certificate can be issued (" + take_openssl_error() + ")");
}

Result<Identity> new_authority(const std::string& of_whom, int64_t now) {
  const std::string name = "multiraft " + of_whom + " " + random_secret().substr(0, 12);
  return issue({Subject::Use::kAuthority, name, {}, kAuthorityLifetimeSeconds}, nullptr, now);
}

bool is_authority_of(const X509* certificate, const std::string& of_whom) {
  return has_subject_of_issuer(certificate) &&
         common_name_of(certificate).starts_with("multiraft " + of_whom + " ");
}

bool lacks_signing_usage(X509* certificate) {
  // Without the extension, all bits are set.
  return (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) == 0;
}

bool has_subject_of_issuer(const X509* certificate) {
  return X509_NAME_cmp(X509_get_subject_name(certificate), X509_get_issuer_name(certificate)) == 0;
}

Authorities::Authorities(std::vector<Certificate> certificates)
    : certificates_(std::move(certificates)), store_(X509_STORE_new(), X509_STORE_free) {
  MR_ASSERT(store_ != nullptr);
  X509_STORE_set_flags(store_.get(), X509_V_FLAG_PARTIAL_CHAIN);
  for (const Certificate& each : certificates_) X509_STORE_add_cert(store_.get(), each.get());
}

Authorities::Verdict Authorities::verify(X509* leaf, STACK_OF(X509) * others, Purpose purpose,
                                         int64_t now) const {
  return verify_chain(leaf, others, purpose, now, nullptr);
}

// OpenSSL has no option for either case, and overriding its errors would skip the checks that come
// after them. So it verifies a copy without the two traits. The signature of that copy means
// nothing, and the signature of the original is checked against the issuer that OpenSSL has found.
Authorities::Verdict Authorities::verify_etcd_client(X509* leaf, STACK_OF(X509) * others,
                                                     int64_t now) const {
  Verdict strict = verify(leaf, others, Purpose::kClient, now);
  const bool may_differ = lacks_signing_usage(leaf) || has_subject_of_issuer(leaf);
  const bool is_ca_or_invalid =
      (X509_get_extension_flags(leaf) & (EXFLAG_CA | EXFLAG_INVALID)) != 0;
  if (strict.error == X509_V_OK || !may_differ || is_ca_or_invalid) return strict;
  const Certificate copy = ordinary_copy_of(leaf);
  if (!copy) return strict;
  // A peer's list begins with its own certificate, which must not be taken for its issuer.
  const auto intermediates = stack_of({});
  for (int i = 0; i < sk_X509_num(others); ++i) {
    X509* const other = sk_X509_value(others, i);
    if (X509_cmp(other, leaf) != 0) sk_X509_push(intermediates.get(), other);
  }
  const auto skip_signature_of_copy = [](int is_ok, X509_STORE_CTX* context) -> int {
    return is_ok != 0 || (X509_STORE_CTX_get_error_depth(context) == 0 &&
                          X509_STORE_CTX_get_error(context) == X509_V_ERR_CERT_SIGNATURE_FAILURE);
  };
  Verdict verdict =
      verify_chain(copy.get(), intermediates.get(), Purpose::kClient, now, skip_signature_of_copy);
  if (verdict.error != X509_V_OK) return verdict;
  if (verdict.chain.size() < 2) return strict;
  if (X509_verify(leaf, X509_get0_pubkey(verdict.chain[1].get())) != 1) {
    ERR_clear_error();
    return {X509_V_ERR_CERT_SIGNATURE_FAILURE};
  }
  X509_up_ref(leaf);
  verdict.chain.front() = Certificate(leaf, X509_free);
  return verdict;
}

Authorities::Verdict Authorities::verify_chain(X509* leaf, STACK_OF(X509) * others, Purpose purpose,
                                               int64_t now,
                                               X509_STORE_CTX_verify_cb on_step) const {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
      X509_STORE_CTX_new(), X509_STORE_CTX_free);
  Verdict verdict{X509_V_ERR_UNSPECIFIED};
  if (!context || X509_STORE_CTX_init(context.get(), store_.get(), leaf, others) != 1) {
    return verdict;
  }
  if (purpose != Purpose::kAny) {
    X509_STORE_CTX_set_purpose(context.get(), purpose == Purpose::kServer
                                                  ? X509_PURPOSE_SSL_SERVER
                                                  : X509_PURPOSE_SSL_CLIENT);
  }
  if (on_step != nullptr) X509_STORE_CTX_set_verify_cb(context.get(), on_step);
  X509_STORE_CTX_set_time(context.get(), 0, now);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(context.get()), kAuthenticationLevel);
  if (X509_verify_cert(context.get()) != 1) {
    const int error = X509_STORE_CTX_get_error(context.get());
    if (error != X509_V_OK) verdict.error = error;
    verdict.error_depth = X509_STORE_CTX_get_error_depth(context.get());
    ERR_clear_error();
    return verdict;
  }
  verdict.error = X509_V_OK;
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(context.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509* link = sk_X509_value(chain, i);
    X509_up_ref(link);
    verdict.chain.emplace_back(link, X509_free);
    if (i == 0) continue;
    verdict.issuers_valid_until = std::min(verdict.issuers_valid_until, valid_until(link));
  }
  return verdict;
}

Authorities::Verdict Authorities::verify(const Identity& identity, Purpose purpose,
                                         int64_t now) const {
  return verify(identity.leaf(), stack_of(identity.chain).get(), purpose, now);
}

std::shared_ptr<STACK_OF(X509)> stack_of(const std::vector<Certificate>& certificates) {
  STACK_OF(X509)* stack = sk_X509_new_null();
  for (const Certificate& each : certificates) sk_X509_push(stack, each.get());
  return {stack, [](STACK_OF(X509) * unused) { sk_X509_free(unused); }};
}

}  // namespace multiraft::security
