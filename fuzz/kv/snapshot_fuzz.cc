// Restores any bytes, cut into chunks in any way. The restore must refuse them, or reach the
// position that they name with exactly their records. The lower bits of the first byte say how to
// cut. Its highest bit keeps the end item (count and hash) as it is; otherwise it is corrected.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/bytes.h"
#include "kv/kv_engine.h"
#include "kv/snapshot_format.h"

using namespace multiraft;

namespace {

/// The position in the begin item, so that the fuzzer does not have to guess it.
void claimed_position(std::string_view bytes, LogIndex& index, Term& term) {
  ByteReader in(bytes);
  in.bytes(7);
  index = LogIndex(in.u64());
  term = Term(in.u64());
}

/// Size of the begin item up to the descriptor, and of the descriptor up to its keys.
constexpr size_t kPositionBytes = 23;
constexpr size_t kDescriptorBytes = 21;

/// Replaces the end item by a correct one. Follows the layout in docs/formats/kv.md.
void mend_end(std::string& bytes, LogIndex index) {
  constexpr uint8_t kRecord = 2, kEnd = 3;
  ByteReader in(bytes);
  in.bytes(kPositionBytes + kDescriptorBytes - 4);
  const size_t start_bytes = in.u16();
  const size_t end_bytes = in.u16();
  in.bytes(start_bytes + end_bytes);
  const size_t begin_bytes = in.position();
  uint64_t records = 0;
  uint64_t hash = 0;
  for (;;) {
    const size_t start = in.position();
    const uint8_t item = in.u8();
    if (in.failed()) return;
    if (item == kEnd) break;
    if (item != kRecord) return;
    in.u8();
    const size_t key_bytes = in.u16();
    const size_t value_bytes = in.u32();
    in.bytes(key_bytes);
    in.bytes(value_bytes);
    if (in.failed()) return;
    hash = kv::crc64(std::string_view(bytes).substr(start, in.position() - start), hash);
    ++records;
  }
  if (in.remaining() < 2 * sizeof(uint64_t)) return;
  std::string end;
  ByteWriter(end).u64(index.value);
  end.append(bytes, kPositionBytes, begin_bytes - kPositionBytes);
  hash = kv::crc64(end, hash);
  end.clear();
  ByteWriter out(end);
  out.u64(records);
  out.u64(hash);
  bytes.replace(in.position(), end.size(), end);
}

/// The items of a valid snapshot, without the expiry rows, which follow from the data, and the end.
std::string without_expiry_rows(std::string_view bytes, LogIndex index, Term term) {
  std::string records;
  kv::SnapshotDecoder decoder(index, term);
  kv::SnapshotEncoder encoder({});
  const Status status = decoder.append(bytes, [&](const kv::Record& record) {
    if (record.space != kv::Space::kExpiry) encoder.record(record, records);
    return Status::ok();
  });
  MR_ASSERT(status.is_ok() && decoder.finish().is_ok());
  kv::SnapshotEncoder({index, term, decoder.descriptor()}).begin(records);
  return records;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const size_t chunk_bytes = size_t{data[0]} % 128 + 1;
  std::string bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  LogIndex index;
  Term term;
  claimed_position(bytes, index, term);
  if (data[0] < 128) mend_end(bytes, index);

  const std::unique_ptr<kv::KvEngine> engine = kv::make_memory_engine();
  auto machine = engine->open_kv(GroupId(1));
  auto writer = (*machine)->restore(index, term);
  std::string_view rest = bytes;
  Status status;
  // Chunks must hold whole items, so most inputs are restored in one piece.
  while (!rest.empty() && status.is_ok()) {
    const size_t n = chunk_bytes == 1 ? rest.size() : std::min(chunk_bytes * 64, rest.size());
    status = (*writer)->append(rest.substr(0, n));
    rest.remove_prefix(n);
  }
  if (status.is_ok()) status = (*writer)->finish();
  if (!status.is_ok()) {
    MR_ASSERT(status.code() == StatusCode::kCorruption ||
              status.code() == StatusCode::kUnsupported);
    MR_ASSERT((*machine)->applied_index() == LogIndex(0));
    return 0;
  }
  // Accepted bytes must produce the same snapshot again.
  MR_ASSERT((*machine)->applied_index() == index);
  auto reader = (*machine)->snapshot();
  std::string again;
  std::string chunk;
  do {
    MR_ASSERT((*reader)->next(size_t{1} << 20, chunk).is_ok());
    again += chunk;
  } while (!chunk.empty());
  MR_ASSERT(without_expiry_rows(again, index, term) == without_expiry_rows(bytes, index, term));
  return 0;
}
