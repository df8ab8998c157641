// Any bytes as a file that a user has typed. What is read must be a part of them, and a value
// must stay the same when it is put in quotes.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/typed_duration.h"
#include "base/typed_text.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto lines = typed_lines(fuzz::view_of(data, size));
  if (!lines) return 0;
  size_t number = 0;
  for (const TypedLine& line : *lines) {
    MR_ASSERT(line.number > number);
    number = line.number;
    for (const std::string_view item : typed_list(line.text)) MR_ASSERT(trim_blanks(item) == item);
    if (const auto bytes = typed_size(line.text)) {
      MR_ASSERT(*typed_size(std::to_string(*bytes)) == *bytes);
    }
    if (const auto ns = typed_duration(line.text)) {
      MR_ASSERT(*ns >= 0);
      MR_ASSERT(*typed_duration(std::to_string(*ns) + "ns") == *ns);
    }
    const auto value = typed_value(line.text);
    if (!value || value->find('"') != std::string_view::npos) continue;
    MR_ASSERT(line.text.find(*value) != std::string_view::npos);
    const std::string quoted = " \"" + std::string(*value) + "\" # comment";
    const auto again = typed_value(quoted);
    MR_ASSERT(again && *again == *value);
  }
  return 0;
}
