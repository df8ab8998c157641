#pragma once
// Leaves out the changes that the consumer of a compact feed does not need.

#include <cstddef>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "kv/change_observer.h"

namespace multiraft::keyspace {

/// Finds the changes of a batch that a later one replaces. Positions and checkpoints come only at
/// the end of a batch, so they stay exact without these changes.
class OverwrittenChanges {
 public:
  explicit OverwrittenChanges(std::vector<kv::Change>& changes)
      : changes_(changes), noted_(changes.size()), first_(changes.size()) {}

  /// Looks at the changes that were appended. Returns the room that they free in the batch.
  size_t note_new() {
    size_t freed = 0;
    for (; noted_ < changes_.size(); ++noted_) {
      const auto [last, is_first] = last_.try_emplace(changes_[noted_].key, noted_);
      if (is_first) continue;
      const kv::Change& old = changes_[std::exchange(last->second, noted_)];
      const size_t bytes = old.key.size() + old.value.size();
      passed_bytes_ += kOverwrittenChangeBytes + bytes;
      if (passed_bytes_ <= kOverwrittenBytesMax) freed += bytes;
    }
    return freed;
  }

  void drop() {
    if (passed_bytes_ == 0) return;
    size_t kept = first_;
    for (size_t each = first_; each < changes_.size(); ++each) {
      if (last_.at(changes_[each].key) == each) changes_[kept++] = changes_[each];
    }
    changes_.erase(changes_.begin() + static_cast<ptrdiff_t>(kept), changes_.end());
  }

 private:
  /// Limits the time that one batch takes, and the memory that its dropped changes keep alive.
  static constexpr size_t kOverwrittenBytesMax = 4 * limits::kMiB;
  static constexpr size_t kOverwrittenChangeBytes = 128;

  std::vector<kv::Change>& changes_;
  std::unordered_map<std::string_view, size_t> last_;  ///< The index of each key's last change.
  size_t noted_;
  const size_t first_;
  size_t passed_bytes_ = 0;
};

}  // namespace multiraft::keyspace
