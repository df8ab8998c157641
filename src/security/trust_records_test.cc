#include "security/trust_records.h"

#include <gtest/gtest.h>

#include <string>

#include "base/crc32c.h"

namespace multiraft::security {
namespace {

const TrustRecords kSampleRecords{{"a"}, {{"b", GroupId(7)}}};

TEST(TrustRecords, Bytes_AreTheDocumentedOnes) {
  const std::string body("\1\0\0\0\1\0\0\0\1\0\0\0a\1\0\0\0\1\0\0\0b\7\0\0\0\0\0\0\0", 30);
  const std::string file = encode_fields(crc32c(body)) + body;
  EXPECT_EQ(encode_trust_records(kSampleRecords), file);
  EXPECT_EQ(*decode_trust_records(file), kSampleRecords);
}

TEST(TrustRecords, ChangedOrCutBytes_AreRefused) {
  const std::string file = encode_trust_records(kSampleRecords);
  for (size_t at = 0; at < file.size(); ++at) {
    std::string changed = file;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    EXPECT_FALSE(decode_trust_records(changed)) << at;
    EXPECT_FALSE(decode_trust_records(file.substr(0, at))) << at;
  }
}

}  // namespace
}  // namespace multiraft::security
