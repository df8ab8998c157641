#pragma once
// The input of `import`, which is read more than once.

#include <string>

#include "cli/rows/transfer.h"

namespace multiraft::cli {

/// A pipe cannot be read twice, so it is copied to a file without a name. Only the bytes that a
/// reader has asked for are copied, so an input that is refused early does not fill the disk.
/// The copy takes at most half of the free space, because others need that disk too.
class TwoPassFile {
 public:
  /// "-" means standard input.
  static Result<TwoPassFile> open(const std::string& path);

  /// Begins a pass, and ends the previous one. This object must outlive the result, and stay put.
  ByteSource from_start();

 private:
  TwoPassFile() = default;
  Result<std::string> copy_more();

  File file_;
  File pipe_;  ///< Null if all of the input is in `file_`.
  std::string copy_name_;
  uint64_t copy_bytes_ = 0;
  uint64_t copy_bytes_max_ = UINT64_MAX;
  Status failure_;  ///< Of the copy.
};

}  // namespace multiraft::cli
