// The input as a Last-Event-ID, which must survive being printed.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "rest/watch/position_text.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto position = rest::parse_position(text, "a", "x")) {
    MR_ASSERT(position->begin()->first == "a" && position->rbegin()->first < "x");
    const auto again = rest::parse_position(rest::position_text(*position), "a", "x");
    MR_ASSERT(again && (position->size() == 1 || again == position));
  }
  const auto id = rest::split_id(text);
  if (const auto position = id ? rest::parse_position(id->position, "a", "x") : std::nullopt) {
    const auto printed = rest::IdFormat::of_span("a", "x").id_of(*position);
    MR_ASSERT(printed && rest::parse_position(*printed, "a", "x") == position);
    MR_ASSERT(!rest::parse_position(*printed, "a", "y"));
  }
  return 0;
}
