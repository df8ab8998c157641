#pragma once
// Scratch storage for the changes of one command: an ordered map in sorted files in `staging/`.

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/store.h"

namespace multiraft::kv {

class RocksEngine;

/// For one thread that may block. As in RowChanges, an empty row stands for a removed one. The
/// files are deleted with this object, or after a crash at the next start.
class SortedRuns {
  class Run;

 public:
  /// Walks over the newest change of each key, in the order of keys. Valid until the next add().
  class Cursor {
   public:
    /// False at the end, and after an error.
    bool valid() const { return current_ != nullptr; }
    std::string_view key() const;
    std::string_view row() const;
    void next();
    const Status& status() const { return status_; }

   private:
    friend class SortedRuns;
    Cursor(std::span<const std::unique_ptr<Run>> runs, std::string_view start,
           std::optional<std::string_view> end);
    void choose();

    std::vector<std::unique_ptr<rocksdb::Iterator>> iterators_;  ///< The oldest run first.
    std::optional<std::string_view> end_;
    rocksdb::Iterator* current_ = nullptr;
    Status status_;
  };

  explicit SortedRuns(RocksEngine& engine);
  ~SortedRuns();
  SortedRuns(const SortedRuns&) = delete;
  SortedRuns& operator=(const SortedRuns&) = delete;

  /// These changes replace earlier ones of the same keys.
  Status add(const RowChanges& changes);
  /// nullopt if the key has no change. Valid until the next find() or add().
  Result<std::optional<std::string_view>> find(std::string_view key);
  /// The bytes of `end` must outlive the cursor.
  Cursor walk(std::string_view start = {}, std::optional<std::string_view> end = {}) const {
    return {runs_, start, end};
  }

 private:
  Status merge_newest();

  RocksEngine& engine_;
  const rocksdb::Options options_;
  std::vector<std::unique_ptr<Run>> runs_;  ///< The oldest first.
};

}  // namespace multiraft::kv
