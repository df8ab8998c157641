// Reads any bytes as the index of a file with two parts. Bit 0 of the first byte appends the line
// with the checksum. Written as the content of a file, the same bytes must be read unchanged.

#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/storage/names.h"
#include "backup/storage/parts.h"
#include "backup/storage/testing/memory_storage.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "env/sim/sim_environment.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const uint8_t flags = input.u8();
  std::string file(input.rest());
  if ((flags & 1U) != 0) file += "crc32c " + storage::unique_tag(crc32c(file)).substr(8) + "\n";
  env::SimEnvironment env;
  storage::MemoryStorage memory;
  memory.set_read_bytes(1 + (flags >> 2U));
  memory.put("f", file);
  memory.put("f.part-1.0123456789abcdef", std::string(32, 'a'));
  memory.put("f.part-2.0123456789abcdef", std::string(8, 'a'));
  const auto parts =
      storage::with_parts(env, storage::subdirectory(memory, ""), {(flags & 2U) != 0, 32});
  const Result<std::string> content = storage::read_small(*parts, "f", SIZE_MAX);
  if (!file.starts_with("multiraft parts ")) {
    MR_ASSERT(*content == file);
  } else if (content) {
    MR_ASSERT(*content == std::string(content->size(), 'a'));
  } else {
    const StatusCode code = content.status().code();
    MR_ASSERT(code == StatusCode::kCorruption || code == StatusCode::kUnsupported);
  }
  MR_ASSERT(storage::write_small(*parts, "g", file).is_ok());
  MR_ASSERT(*storage::read_small(*parts, "g", SIZE_MAX) == file);
  return 0;
}
