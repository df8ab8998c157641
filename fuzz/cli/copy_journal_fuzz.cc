// The journal of a first copy. A crash may cut it anywhere, and the rest must still be readable.

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "cli/copy_journal.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto whole = multiraft::cli::parse_copy_journal(input, "p");
  if (!whole || !whole->has_value()) return 0;
  const auto half = multiraft::cli::parse_copy_journal(input.substr(0, size / 2), "p");
  MR_ASSERT(half.status().is_ok());
  if (half->has_value()) MR_ASSERT(std::ranges::includes(**whole, **half));
  return 0;
}
