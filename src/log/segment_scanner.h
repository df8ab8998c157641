#pragma once
// Reads the batches of a segment one after the other, for recovery and for tools.

#include <cstdint>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "log/format.h"
#include "multiraft/status.h"

namespace multiraft::log {

enum class BatchState : uint8_t {
  kValid,
  kNoHeader,     ///< There is no valid batch header for this segment.
  kBodyDamaged,  ///< The header is correct, the records are not.
};

struct ScannedBatch {
  BatchHeader header;
  std::string_view body;  ///< Valid until the next read.
};

class SegmentScanner {
 public:
  /// Both must outlive the scanner. `file_bytes`: at least the file size, at most the header's.
  SegmentScanner(env::File& file, const SegmentHeader& header, uint64_t file_bytes)
      : file_(file), header_(header), file_bytes_(file_bytes) {}

  /// Reads the batch at `offset`, a block boundary. An error is one of the disk.
  Result<BatchState> read(uint64_t offset, ScannedBatch& batch);
  /// Reads only the header at `offset`.
  Result<BatchState> read_header(uint64_t offset, BatchHeader& header);
  /// True if the file is shorter than it was made, and ends too early to tell whether the batch
  /// with this sequence number is at `offset`. That batch and later ones may then be lost.
  Result<bool> is_cut_at(uint64_t offset, uint64_t sequence);
  /// Reads raw bytes; fewer at the end of the file.
  Result<std::string_view> bytes(uint64_t offset, uint64_t size);
  uint64_t file_bytes() const { return file_bytes_; }

 private:
  env::File& file_;
  const SegmentHeader& header_;
  uint64_t file_bytes_;
  std::string window_;
  uint64_t window_offset_ = 0;
};

}  // namespace multiraft::log
