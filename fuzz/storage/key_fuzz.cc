// Reads any bytes as a key file. A key that is accepted must also be accepted as base64.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "backup/storage/packing.h"
#include "base/assert.h"
#include "base/base64.h"
#include "env/sim/sim_file_system.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  env::SimFileSystem fs;
  const auto parse = [&](std::string_view file) {
    MR_ASSERT(fs.write_file_atomically("/key", file).is_ok());
    return storage::read_key_file(fs, "/key");
  };
  const auto key = parse(fuzz::view_of(data, size));
  if (!key) {
    MR_ASSERT(key.status().code() == StatusCode::kInvalidArgument);
    return 0;
  }
  MR_ASSERT(size >= key->bytes.size());
  const std::string raw(key->bytes.begin(), key->bytes.end());
  MR_ASSERT(parse(encode_base64(raw))->bytes == key->bytes);
  return 0;
}
