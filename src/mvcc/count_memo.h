#pragma once
// Remembers how many keys some ranges had at some revision. Every page of a list says how many keys
// are left, so without this the pages of n keys would take n * n steps.

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "etcd_api/validation.h"

namespace multiraft::mvcc {

/// For one replica of one store. Any thread: large reads run on a pool.
class CountMemo {
 public:
  std::optional<int64_t> find(etcd_api::KeySpan span, int64_t revision) const;
  void add(etcd_api::KeySpan span, int64_t revision, int64_t count);

 private:
  struct Entry {
    std::string key;
    std::string range_end;
    int64_t revision;
    int64_t count;
  };
  mutable Mutex mutex_;
  std::deque<Entry> entries_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::mvcc
