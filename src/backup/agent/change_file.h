#pragma once
// The file with the changes between two checkpoints (docs/formats/continuous-backup.md).

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backup/agent/layout.h"
#include "backup/storage/storage.h"
#include "base/limits.h"
#include "base/span.h"

namespace multiraft::agent {

/// Stands for a long position. See position_patch.h.
struct PatchedPosition {
  /// An earlier file of the same segment, which has its whole position. 0 is the START.
  uint64_t anchor_number = 0;
  uint64_t anchor_ms = 0;
  uint64_t checksum = 0;  ///< The position_checksum() of the result.
  std::string patch{};
  friend bool operator==(const PatchedPosition&, const PatchedPosition&) = default;
};

struct ChangeFileHeader {
  Point point{};
  uint64_t from = 0;       ///< The position_checksum() of the position before the changes.
  std::string position{};  ///< The position after them, unless it is `patched`.
  std::optional<PatchedPosition> patched{};

  /// The position_checksum() of the position after the changes.
  uint64_t until() const;
  friend bool operator==(const ChangeFileHeader&, const ChangeFileHeader&) = default;
};

uint64_t position_checksum(std::string_view position);

/// Gets the state of a key at the checkpoint: its row (kv/stored_value.h), or nothing if the key
/// was deleted. Keys ascend.
using ChangeSink = absl::FunctionRef<Status(std::string_view key, std::string_view row)>;

/// Gets a span whose keys were deleted, except for those that the file has rows for. Spans ascend,
/// and do not overlap.
using SpanSink = absl::FunctionRef<Status(const KeySpan& span)>;

/// The boundary of a span can be a little longer than any key.
inline constexpr size_t kBoundaryBytesMax = 2 * limits::kKeyBytesMax;

/// Each of the two functions passes all that it has to its argument.
Status write_change_file(storage::Storage& storage, const ChangeFileHeader& header,
                         absl::FunctionRef<Status(SpanSink)> produce_spans,
                         absl::FunctionRef<Status(ChangeSink)> produce_keys);
/// Reads and checks the whole file of `point`. The spans come before the keys. Errors name the
/// file.
Result<ChangeFileHeader> read_change_file(storage::Storage& storage, const Point& point,
                                          SpanSink spans, ChangeSink keys);
/// The same, for a caller that needs only the header.
Result<ChangeFileHeader> check_change_file(storage::Storage& storage, const Point& point);

/// Checks the file of `point`, and returns the position after its changes.
Result<std::string> read_position(storage::Storage& storage, const Point& point);

/// Takes a change file apart as it arrives, in parts of any size.
class ChangeFileParser {
 public:
  Status append(std::string_view bytes, SpanSink spans, ChangeSink keys);
  Result<ChangeFileHeader> finish() const;

 private:
  enum class Part : uint8_t { kPreamble, kHeader, kSpans, kKeys, kEnd };

  Status take_header(std::string_view frame);
  Status take_span(std::string_view frame, SpanSink sink);
  Status take_key(std::string_view frame, ChangeSink sink);

  std::string buffer_;
  Part part_ = Part::kPreamble;
  bool has_spans_ = false;
  bool is_patched_ = false;
  ChangeFileHeader header_;
  std::optional<KeySpan> last_span_;
  std::string last_key_;
};

}  // namespace multiraft::agent
