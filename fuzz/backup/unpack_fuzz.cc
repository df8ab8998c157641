// Any bytes as a compressed snapshot. They are refused, or left as they are, or give a snapshot
// within the limit.

#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "etcd/snapshot/testing/in_memory.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr uint64_t kBytesMax = 200'000;
  const std::string_view input = fuzz::view_of(data, size);
  const Result<std::string> unpacked = etcd_snapshot::testing::unpack_bytes(input, kBytesMax);
  if (!unpacked) {
    const StatusCode code = unpacked.status().code();
    MR_ASSERT(code == StatusCode::kCorruption || code == StatusCode::kTooLarge ||
              code == StatusCode::kUnsupported || code == StatusCode::kInvalidArgument);
  } else if (*unpacked != input) {
    MR_ASSERT(unpacked->starts_with("snap"));
    MR_ASSERT(unpacked->size() <= kBytesMax);
  }
  return 0;
}
