// Unpacks any bytes as a tuple, and packs them as the content of a string.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/utf8.h"
#include "fuzz/input.h"
#include "multiraft/tuple.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  const Subspace plain;
  if (const Result<Tuple> tuple = plain.unpack(bytes)) {
    // Only a NaN may be packed differently, and only a tuple with a NaN differs from itself.
    const std::string key = *plain.pack(*tuple);
    MR_ASSERT(key.size() == size);
    MR_ASSERT(key == bytes || *tuple != *plain.unpack(bytes));
  } else {
    MR_ASSERT(tuple.status().code() == StatusCode::kInvalidArgument);
  }

  const Tuple wrapped{NestedTuple{{TupleBytes{std::string(bytes)}, nullptr}}};
  MR_ASSERT(*plain.unpack(*plain.pack(wrapped)) == wrapped);
  MR_ASSERT(plain.pack({bytes}).is_ok() == is_utf8(bytes));
  return 0;
}
