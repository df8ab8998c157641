// Decodes any bytes as the receipt of a store's command, and encodes the result again.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/assert.h"
#include "etcd/mvcc/receipt.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  const std::optional<mvcc::Answer> answer = mvcc::decode_receipt(bytes);
  if (!answer) return 0;
  const SharedBytes encoded =
      mvcc::encode_receipt(static_cast<mvcc::Kind>(bytes.front()), *answer->response);
  const std::optional<mvcc::Answer> again = mvcc::decode_receipt(encoded.view());
  MR_ASSERT(again && again->header->revision() == answer->header->revision());
  return 0;
}
