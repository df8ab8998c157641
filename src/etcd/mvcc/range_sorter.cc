#include "etcd/mvcc/range_sorter.h"

#include <algorithm>
#include <compare>
#include <string>
#include <vector>

namespace multiraft::mvcc {

RangeSorter::RangeSorter(State& state, const etcdserverpb::RangeRequest& request, size_t limit)
    : state_(state),
      target_(request.sort_target()),
      descends_(request.sort_order() == etcdserverpb::RangeRequest::DESCEND),
      limit_(limit) {}

void RangeSorter::add(const Head& head, size_t encoded_bytes) {
  using Request = etcdserverpb::RangeRequest;
  int64_t rank = added_;
  if (target_ == Request::VERSION) rank = head.version;
  if (target_ == Request::CREATE) rank = head.create_revision;
  if (target_ == Request::MOD) rank = head.position.revision;
  entries_.push_back({head.position, rank, added_++, static_cast<uint32_t>(encoded_bytes)});
  if (entries_.size() * sizeof(Entry) > counted_bytes_) count_memory(sizeof(Entry));
  // Entries beyond the limit are dropped early, so that a page needs little memory.
  if (target_ != Request::VALUE && entries_.size() / 2 > limit_) sort_by_rank();
}

const std::deque<RangeSorter::Entry>& RangeSorter::finish() {
  if (state_.ok() && entries_.size() > 1) {
    target_ == etcdserverpb::RangeRequest::VALUE ? sort_by_value() : sort_by_rank();
  }
  return entries_;
}

template <class Compare>
void RangeSorter::keep_first(Compare compare) {
  // After a failed read all entries count as equal, which ends the sort within its bounds.
  const auto precedes = [&](const Entry& a, const Entry& b) {
    const std::strong_ordering order = descends_ ? compare(b, a) : compare(a, b);
    return state_.ok() && (std::is_eq(order) ? a.ordinal < b.ordinal : std::is_lt(order));
  };
  if (entries_.size() <= limit_) return std::sort(entries_.begin(), entries_.end(), precedes);
  std::partial_sort(entries_.begin(), entries_.begin() + static_cast<ptrdiff_t>(limit_),
                    entries_.end(), precedes);
  entries_.resize(limit_);
}

void RangeSorter::sort_by_rank() {
  keep_first([](const Entry& a, const Entry& b) { return a.rank <=> b.rank; });
}

// Each value gets an equal part of the memory for its prefix. Two values are read again only if
// their prefixes are equal and may be incomplete.
void RangeSorter::sort_by_value() {
  const size_t prefix_bytes = state_.answer_bytes_max() / 4 / entries_.size();
  const auto value_of = [&](const Entry& entry) { return state_.value_of({entry.position}); };
  count_memory(entries_.size() * sizeof(std::string));
  if (!state_.ok()) return;
  std::vector<std::string> prefixes;
  prefixes.reserve(entries_.size());
  for (const Entry& entry : entries_) {
    count_memory(prefixes.emplace_back(value_of(entry).substr(0, prefix_bytes)).size());
    if (!state_.ok()) return;
  }
  std::string first;
  keep_first([&](const Entry& a, const Entry& b) {
    const int order = prefixes[a.ordinal].compare(prefixes[b.ordinal]);
    if (order != 0 || prefixes[a.ordinal].size() < prefix_bytes) return order <=> 0;
    first = value_of(a);
    return first.compare(value_of(b)) <=> 0;
  });
}

void RangeSorter::count_memory(size_t bytes) {
  counted_bytes_ += bytes;
  state_.count_answer(bytes);
}

}  // namespace multiraft::mvcc
