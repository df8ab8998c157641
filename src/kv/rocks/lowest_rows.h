#pragma once
// One pass of a sort that has limited memory, and can read its input again.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace multiraft::kv {

/// Keeps the rows with the lowest keys after a given one, as many as fit. Keys must be distinct.
class LowestRows {
 public:
  struct Row {
    std::string key;
    std::string stored;
  };

  LowestRows(std::string after, size_t bytes_max)
      : after_(std::move(after)), bytes_max_(bytes_max) {}

  void offer(std::string_view key, std::string_view stored) {
    ++offered_;
    if (key <= after_ || (!ceiling_.empty() && key >= ceiling_)) return;
    rows_.push_back({std::string(key), std::string(stored)});
    bytes_ += bytes_of(rows_.back());
    if (bytes_ > bytes_max_ && rows_.size() > 1) drop_highest();
  }
  uint64_t offered() const { return offered_; }
  /// False if another pass is needed.
  bool complete() const { return ceiling_.empty(); }
  std::vector<Row> take() {
    std::ranges::sort(rows_, {}, &Row::key);
    return std::move(rows_);
  }

 private:
  static size_t bytes_of(const Row& row) {
    return sizeof row * 3 / 2 + row.key.size() + row.stored.size();
  }
  void drop_highest() {
    const auto first = rows_.begin() + static_cast<std::ptrdiff_t>(rows_.size() * 3 / 4);
    std::ranges::nth_element(rows_, first, {}, &Row::key);
    ceiling_ = first->key;
    for (auto row = first; row != rows_.end(); ++row) bytes_ -= bytes_of(*row);
    rows_.erase(first, rows_.end());
  }

  std::string after_;
  std::string ceiling_;  ///< This row and later ones did not fit.
  size_t bytes_max_;
  size_t bytes_ = 0;
  uint64_t offered_ = 0;
  std::vector<Row> rows_;
};

}  // namespace multiraft::kv
