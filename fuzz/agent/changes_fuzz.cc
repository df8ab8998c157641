// Any bytes as a change file. The first byte is the size of the parts in which they arrive, which
// must not change the result.

#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/agent/change_file.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

namespace {

/// The changes, followed by whether the file is accepted.
std::string parse_changes(std::string_view bytes, size_t part_bytes) {
  agent::ChangeFileParser parser;
  std::string result;
  const auto take = [&](std::string_view key, std::string_view row) {
    result += encode_fields(key, row);
    return Status::ok();
  };
  const auto take_span = [&](const KeySpan& span) {
    MR_ASSERT(span.contains(span.start));
    result += "span";
    return take(span.start, span.end);
  };
  for (size_t at = 0; at < bytes.size(); at += part_bytes) {
    if (!parser.append(bytes.substr(at, part_bytes), take_span, take)) return result + "refused";
  }
  return result + (parser.finish() ? "accepted" : "refused");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const size_t part_bytes = size_t{input.u8()} + 1;
  const std::string_view bytes = input.rest();
  MR_ASSERT(parse_changes(bytes, part_bytes) == parse_changes(bytes, bytes.size() + 1));
  return 0;
}
