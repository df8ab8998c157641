#pragma once
// Encodes the chunks of a snapshot: compressed if worthwhile, numbered and with checksums.

#include <zstd.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/limits.h"
#include "multiraft/status.h"
#include "wire/snapshot_frames.h"

namespace multiraft::transport {

/// Totals of one stream, sent at its end.
struct ChunkTotals {
  uint64_t chunks = 0;
  uint64_t content_bytes = 0;
  uint32_t content_checksum = 0;

  void add(std::string_view content);
  /// How long a broken stream waits to be resumed. The more it has carried, the more would be lost.
  int64_t resume_ns(int64_t least_ns) const {
    return least_ns * static_cast<int64_t>(
                          std::min<uint64_t>(1 + content_bytes / limits::kSnapshotResumeBytes, 10));
  }
  wire::SnapshotEnd end() const { return {chunks, content_bytes, content_checksum}; }
};

class ChunkPacker {
 public:
  ChunkPacker();

  /// Encodes the next chunk, with 1 to SnapshotChunk::kContentBytesMax bytes of content. The data
  /// of the result is valid until the next call, and while `content` is.
  wire::SnapshotChunk pack(std::string_view content);
  const ChunkTotals& totals() const { return totals_; }

 private:
  bool compress(std::string_view content);

  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd_;
  std::string compressed_;
  uint32_t skip_ = 0;  ///< Chunks to send uncompressed, after one that did not shrink.
  ChunkTotals totals_;
};

class ChunkUnpacker {
 public:
  ChunkUnpacker();

  /// Returns the content of a chunk, valid until the next call and while `chunk` is. kCorruption:
  /// the chunk is damaged or not the next one.
  Result<std::string_view> unpack(const wire::SnapshotChunk& chunk);
  /// kCorruption if something is missing.
  Status check(const wire::SnapshotEnd& end) const;
  const ChunkTotals& totals() const { return totals_; }

 private:
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd_;
  std::string content_;
  ChunkTotals totals_;
};

}  // namespace multiraft::transport
