// Any bytes as the plan of a backup, and as the list of a piece. What is read is written again
// without a change.

#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/piece_plan.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  if (const auto plan = backup::decode_piece_plan(bytes)) {
    const auto again = backup::decode_piece_plan(backup::encode(*plan));
    MR_ASSERT(again && *again == *plan);
  }
  if (const auto spans = backup::decode_saved_spans("snapshot", bytes)) {
    for (const backup::SavedSpan& span : *spans) MR_ASSERT(backup::is_file_name(span.file->name));
  }
  return 0;
}
