#pragma once
// A command of a few bytes can replace gigabytes of pinned values. Its batch therefore holds only
// the keys of large saved rows, and the commit copies these rows one by one before it writes the
// batch. Their sources cannot change until then, because only that batch changes them.
//
// So the database may have saved rows above the revision of their range, also after a crash. They
// are not part of the state, and snapshots, hashes and trims pass over them. They have the current
// values of their keys, so reads may use them. The entry writes the same rows when it is applied
// again.

#include <rocksdb/db.h>

#include <cstddef>
#include <deque>
#include <string>
#include <utility>

#include "multiraft/status.h"

namespace multiraft::kv {

/// Belongs to the batch of one worker.
class DeferredCopies {
 public:
  /// Both are keys of the database. The row `from` is committed, and has this size.
  void add(std::string from, std::string to, size_t stored_bytes) {
    copies_.push_back({std::move(from), std::move(to)});
    added_bytes_ += stored_bytes;
  }
  bool empty() const { return copies_.empty(); }
  /// Of all rows that were ever added.
  size_t added_bytes() const { return added_bytes_; }

  /// Makes the copies that remain, and adds their size to `written_bytes`. After an error the next
  /// call continues. With `options.no_slowdown`, it returns kOverloaded after a limited amount, so
  /// that the worker can send its heartbeats.
  Status write(rocksdb::DB& db, const rocksdb::WriteOptions& options, size_t& written_bytes);

 private:
  struct Copy {
    std::string from;
    std::string to;
  };
  std::deque<Copy> copies_;
  size_t added_bytes_ = 0;
};

}  // namespace multiraft::kv
