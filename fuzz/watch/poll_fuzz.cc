// A poll or its answer, if it is accepted, is encoded to the same bytes.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/call_operations.h"
#include "keyspace/watch/poll_messages.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto poll = keyspace::decode_poll(bytes)) {
    std::string expected(bytes);
    if (has_operation(bytes, keys_operation::kShortPoll)) {
      expected.front() = static_cast<char>(keys_operation::kPoll);
      expected.append(sizeof(uint32_t), '\0');
    }
    MR_ASSERT(keyspace::encode_poll(*poll).view() == expected);
  }
  if (const auto updates = keyspace::decode_updates(bytes)) {
    MR_ASSERT(keyspace::encode_updates(*updates).view() == bytes);
  }
  return 0;
}
