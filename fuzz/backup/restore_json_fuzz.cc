// Any text as a body of /v1/restores. What is accepted reads the same after it was written again.

#include <cstddef>
#include <cstdint>

#include "backup/restore_json.h"
#include "base/assert.h"
#include "fuzz/input.h"
#include "responses/reader.h"
#include "responses/restores.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (const auto update = backup::parse_restore_update(fuzz::view_of(data, size))) {
    MR_ASSERT(*backup::parse_restore_update(backup::restore_update_json(*update)) == *update);
  }
  const auto read = [](std::string_view text) {
    return backup::restores_from(responses::from_text<responses::Restores>(text));
  };
  if (const auto history = read(fuzz::view_of(data, size))) {
    MR_ASSERT(*read(backup::restores_json(*history)) == *history);
  }
  return 0;
}
