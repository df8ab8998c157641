#pragma once
// Chunks of a snapshot that were read from their source but not acknowledged by the receiver.

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "multiraft/status.h"
#include "transport/snapshot/chunk_codec.h"
#include "transport/transport.h"

namespace multiraft::transport {

/// Outlives connections. Chunks are kept until they are acknowledged, so that the next connection
/// can continue with exactly the chunk that the receiver needs.
///
///   source ──▶ | 7 | 8 | 9 |   written up to 8: `written`
///                ^ acknowledged up to 6: `acknowledged`
class ChunkWindow {
 public:
  struct Chunk {
    std::string head;
    std::string data;
    uint32_t content_bytes = 0;
    bool again = false;  ///< True if it was already sent on a connection that broke.
  };

  explicit ChunkWindow(std::unique_ptr<ChunkSource> source) : source_(std::move(source)) {}

  /// True if so much is unacknowledged that the receiver has to catch up first.
  bool full() const;
  /// Returns the next chunk to write and counts it as written; null after the last one. Valid until
  /// it is acknowledged. An error comes from the source.
  Result<const Chunk*> next();
  /// The receiver has the first `chunks` chunks. Returns how many more bytes that confirms.
  /// kCorruption: so many were not written.
  Result<uint64_t> acknowledge(uint64_t chunks);

  /// The connection broke, and written chunks may be lost.
  void interrupt();
  /// For the next connection: the receiver has `chunks` chunks, so next() continues after them.
  /// Returns the same as acknowledge().
  Result<uint64_t> resume(uint64_t chunks);

  /// True if next() has returned null and `chunks` chunks are the whole snapshot.
  bool ends_with(uint64_t chunks) const { return source_ended_ && chunks == read(); }
  uint64_t acknowledged() const { return acknowledged_; }
  const ChunkTotals& totals() const { return packer_.totals(); }
  wire::SnapshotEnd end() const { return packer_.totals().end(); }
  /// Destroys the source, which may hold memory or files.
  void release_source() { source_.reset(); }

 private:
  uint64_t read() const { return packer_.totals().chunks; }
  Status read_next();

  std::unique_ptr<ChunkSource> source_;
  ChunkPacker packer_;
  std::string content_;  ///< The chunk being encoded.
  bool source_ended_ = false;
  std::deque<Chunk> unacked_;  ///< From number acknowledged_ on.
  uint64_t acknowledged_ = 0;
  uint64_t written_ = 0;
};

}  // namespace multiraft::transport
