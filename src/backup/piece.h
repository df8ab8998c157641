#pragma once
// Rows of a backup that are sent together.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/limits.h"
#include "kv/command.h"
#include "kv/record.h"

namespace multiraft::backup {

/// Keeps all rows in one buffer, because a restore handles millions of them.
class Piece {
 public:
  /// Keys must ascend.
  void add(const kv::Record& record) {
    if (bytes_.empty()) bytes_.reserve(kBytesTarget + kBytesTarget / 8);
    bytes_.append(record.key).append(record.stored);
    sizes_.push_back({record.key.size(), record.stored.size()});
  }
  bool is_full() const {
    return bytes_.size() >= kBytesTarget || sizes_.size() == limits::kTransactionItemsMax;
  }
  size_t bytes() const { return bytes_.size(); }
  /// Valid until the piece is changed or moved.
  std::vector<kv::LoadedRow> rows() const {
    std::vector<kv::LoadedRow> rows;
    rows.reserve(sizes_.size());
    std::string_view rest = bytes_;
    for (const Sizes& sizes : sizes_) {
      rows.push_back({rest.substr(0, sizes.key), rest.substr(sizes.key, sizes.stored)});
      rest.remove_prefix(sizes.key + sizes.stored);
    }
    return rows;
  }

 private:
  static constexpr size_t kBytesTarget = 512 * limits::kKiB;
  struct Sizes {
    size_t key = 0;
    size_t stored = 0;
  };

  std::string bytes_;
  std::vector<Sizes> sizes_;
};

}  // namespace multiraft::backup
