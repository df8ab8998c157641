// Unpacks any bytes. Bits of the first byte: 0 gives a key, and 1 corrects the checksums of a file
// that is not encrypted. The result must not depend on how the bytes are divided.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "backup/storage/packed_format.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "fuzz/input.h"

using namespace multiraft;

namespace {

void mend_checksums(std::string& file) {
  uint32_t checksum = 0;
  size_t begin = 0;
  for (size_t end = 60; end + 4 <= file.size();) {
    checksum = crc32c(std::string_view(file).substr(begin, end - begin), checksum);
    fuzz::mend_checksum(file, end, checksum);
    begin = end + 4;
    if (begin + 5 > file.size()) return;
    end = begin + 5 + fuzz::u32_at(file, begin);
  }
}

/// Returns the status, and the checksum of the content.
std::pair<Status, uint32_t> unpack(std::string_view file, size_t step,
                                   const std::optional<storage::EncryptionKey>& key) {
  uint32_t checksum = 0;
  const auto sink = [&](std::string_view bytes) {
    checksum = crc32c(bytes, checksum);
    return Status::ok();
  };
  storage::Unpacker unpacker("file", key);
  Status status;
  for (size_t at = 0; status && at < file.size(); at += step) {
    status = unpacker.feed(file.substr(at, step), sink);
  }
  if (status) status = unpacker.finish(sink);
  return {status, checksum};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const uint8_t flags = input.u8();
  std::string file(input.rest());
  std::optional<storage::EncryptionKey> key;
  if ((flags & 1U) != 0) key.emplace().bytes.fill('k');
  if ((flags & 2U) != 0) mend_checksums(file);
  const auto whole = unpack(file, file.size(), key);
  MR_ASSERT(whole == unpack(file, 1 + (flags >> 2U), key));
  const StatusCode code = whole.first.code();
  MR_ASSERT(code == StatusCode::kOk || code == StatusCode::kCorruption ||
            code == StatusCode::kInvalidArgument || code == StatusCode::kUnsupported);
  if (!key && !storage::looks_packed(file)) MR_ASSERT(whole.second == crc32c(file));
  return 0;
}
