// Any bytes as a snapshot file of etcd, without a check of its hash. What is accepted gives rows
// whose size is counted correctly, and which are the same after an export and another import.

#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "etcd/snapshot/testing/in_memory.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using etcd_snapshot::testing::export_bytes;
  using etcd_snapshot::testing::import_bytes;
  auto store = import_bytes(fuzz::view_of(data, size));
  if (!store) {
    const StatusCode code = store.status().code();
    MR_ASSERT(code == StatusCode::kCorruption || code == StatusCode::kTooLarge ||
              code == StatusCode::kUnsupported);
    return 0;
  }
  MR_ASSERT(store->contents.bytes_used == store->bytes_used());
  MR_ASSERT(import_bytes(*export_bytes(*store))->rows == store->rows);
  return 0;
}
