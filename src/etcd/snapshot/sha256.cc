#include "etcd/snapshot/sha256.h"

#include <openssl/evp.h>

#include <array>

#include "base/assert.h"

namespace multiraft::etcd_snapshot {

Sha256::Sha256() : state_(EVP_MD_CTX_new(), &EVP_MD_CTX_free) {
  MR_ASSERT(EVP_DigestInit_ex(state_.get(), EVP_sha256(), nullptr) == 1);
}

void Sha256::add(std::string_view bytes) {
  MR_ASSERT(EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Sha256::finish() {
  std::array<unsigned char, kSha256Bytes> sum{};
  MR_ASSERT(EVP_DigestFinal_ex(state_.get(), sum.data(), nullptr) == 1);
  return {sum.begin(), sum.end()};
}

}  // namespace multiraft::etcd_snapshot
