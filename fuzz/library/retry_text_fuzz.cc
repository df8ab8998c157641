// Decodes any bytes as a retry text, both as they are and behind a valid checksum.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/base64.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "fuzz/input.h"
#include "library/key_transaction.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  (void)library::decode_retry_text(bytes);
  const std::string sealed = encode_fields(crc32c(bytes)).append(bytes);
  if (const auto saved = library::decode_retry_text(encode_base64(sealed, Base64::kUrl))) {
    const auto& [cluster, first_attempt, command] = *saved;
    MR_ASSERT(encode_fields(uint8_t{1}, cluster, first_attempt).append(command.view()) == bytes);
  }
  return 0;
}
