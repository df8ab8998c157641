#pragma once
// The file with the changes between two checkpoints (docs/formats/continuous-backup.md).

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "continuous/layout.h"
#include "storage/storage.h"

namespace multiraft::continuous {

struct ChangeFileHeader {
  Point point{};
  uint64_t from = 0;       ///< The position_checksum() of the position before the changes.
  std::string position{};  ///< The position after them.
  friend bool operator==(const ChangeFileHeader&, const ChangeFileHeader&) = default;
};

uint64_t position_checksum(std::string_view position);

/// Gets the state of a key at the checkpoint: its row (kv/stored_value.h), or nothing if the key
/// was deleted. Keys ascend.
using ChangeSink = absl::FunctionRef<Status(std::string_view key, std::string_view row)>;

/// `produce` passes all changes to its argument.
Status write_change_file(storage::Storage& storage, const ChangeFileHeader& header,
                         absl::FunctionRef<Status(ChangeSink)> produce);
/// Reads and checks the whole file of `point`. Errors name it.
Result<ChangeFileHeader> read_change_file(storage::Storage& storage, const Point& point,
                                          ChangeSink sink);

/// Takes a change file apart as it arrives, in parts of any size.
class ChangeFileParser {
 public:
  Status append(std::string_view bytes, ChangeSink sink);
  Result<ChangeFileHeader> finish() const;

 private:
  Status take_frame(std::string_view frame, ChangeSink sink);

  std::string buffer_;
  bool has_preamble_ = false;
  std::optional<ChangeFileHeader> header_;
  std::string last_key_;
  bool has_ended_ = false;
};

}  // namespace multiraft::continuous
