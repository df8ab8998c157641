#pragma once
// Sorts the keys of a Range without holding them or their whole values.

#include <cstddef>
#include <cstdint>
#include <deque>

#include "etcd/mvcc/state.h"

namespace multiraft::mvcc {

/// Its memory counts as a part of the response until it is destroyed.
class RangeSorter {
 public:
  struct Entry {
    Position position;
    int64_t rank;      ///< The sort target, unless that is the value.
    uint32_t ordinal;  ///< The place in key order, which decides between equal entries.
    uint32_t encoded_bytes;
  };

  RangeSorter(State& state, const etcdserverpb::RangeRequest& request, size_t limit);
  ~RangeSorter() { state_.uncount_answer(counted_bytes_); }
  RangeSorter(const RangeSorter&) = delete;
  RangeSorter& operator=(const RangeSorter&) = delete;

  /// Keys must be added in ascending order.
  void add(const Head& head, size_t encoded_bytes);
  bool exceeds_limit() const { return added_ > limit_; }
  /// Returns the first entries in the requested order, up to the limit.
  const std::deque<Entry>& finish();

 private:
  template <class Compare>
  void keep_first(Compare compare);
  void sort_by_rank();
  void sort_by_value();
  void count_memory(size_t bytes);

  State& state_;
  const etcdserverpb::RangeRequest::SortTarget target_;
  const bool descends_;
  const size_t limit_;
  std::deque<Entry> entries_;
  uint32_t added_ = 0;
  size_t counted_bytes_ = 0;
};

}  // namespace multiraft::mvcc
