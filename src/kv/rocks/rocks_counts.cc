#include "kv/rocks/rocks_counts.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "base/span.h"
#include "kv/read_allowance.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/rocks/sparing_iterator.h"

namespace multiraft::kv {
namespace {

/// Visits the database's keys. Returns false if `visit` has ended the walk. Without an allowance,
/// nothing else can end it.
Result<bool> walk_committed(const RocksState& state, rocksdb::ReadOptions options,
                            const DbSpan& span, ReadAllowance* allowance, VisitRow visit) {
  if (span.begin >= span.end) return true;
  const rocksdb::Slice upper_bound = to_slice(span.end);
  options.iterate_upper_bound = &upper_bound;
  if (options.read_tier == rocksdb::kBlockCacheTier) {
    if (state.scans_for_the_pool > 0)
      return read_status(rocksdb::Status::Incomplete(), state.group);
    options.max_skippable_internal_keys = ReadAllowance::kSkippedRowsMax;
  }
  SparingIterator it(state.engine.db(), options);
  StepCount steps;
  uint64_t found = 0;
  for (it->Seek(to_slice(span.begin));; it.step(), ++found) {
    const size_t bytes = it->Valid() ? it->value().size() : 0;
    if (allowance != nullptr && !allowance->take(bytes, steps.take_new_rows())) {
      return allowance->status();
    }
    if (!it->Valid() || !visit(to_view(it->key()), bytes)) break;
  }
  MR_RETURN_IF_ERROR(read_status(it->status(), state.group));
  if (steps.is_high(found)) {
    state.engine.garbage().stepped_over({span.begin, it->Valid() ? it->key().ToString() : span.end},
                                        steps.rows());
  }
  return !it->Valid();
}

}  // namespace

Status walk_view(const RocksState& state, const RocksView& view, ReadTier tier,
                 ReadAllowance& allowance, Span span, VisitRow visit) {
  for (const StatePosition& extent : extents_of(view.at())) {
    const Result<bool> continues =
        walk_committed(state, view.options(tier), data_span(extent, span.start, span.end),
                       &allowance, [&](std::string_view key, size_t bytes) {
                         return visit(key.substr(kTabletPrefixBytes), bytes);
                       });
    if (!continues) return continues.status();
    if (!*continues) break;
  }
  return Status::ok();
}

Status list_counted(const RocksState& state, LogIndex at, ReadTier tier,
                    const std::vector<CountedSpan>& counts, std::vector<ListedSpan>& listed) {
  RocksView view(state);
  MR_RETURN_IF_ERROR(view.open(tier));
  const std::vector<StatePosition> extents = extents_of(view.at());
  ReadAllowance allowance(tier);
  std::vector<ListedSpan> found;
  size_t all_bytes = 0;
  for (const CountedSpan& counted : counts) {
    size_t keys = 0;
    const auto wants_more = [&] { return keys <= counted.count && all_bytes <= counted.bytes_max; };
    for (size_t i = 0; i < extents.size() && wants_more(); ++i) {
      ListedSpan list{data_span(extents[i], counted.start, counted.end)};
      if (list.span.begin >= list.span.end) continue;
      const Result<bool> is_complete =
          walk_committed(state, view.options(tier), list.span, &allowance,
                         [&](std::string_view key, size_t bytes) {
                           list.keys.emplace_back(key);
                           list.sizes.push_back(bytes);
                           list.bytes += key.size() + bytes;
                           all_bytes += bytes;
                           ++keys;
                           return wants_more();
                         });
      if (!is_complete) return is_complete.status();
      list.complete = *is_complete;
      found.push_back(std::move(list));
    }
  }
  if (view.at().position.index == at) std::ranges::move(found, std::back_inserter(listed));
  return Status::ok();
}

Status RocksRows::walk(std::string_view start, std::string_view end, VisitRow visit) {
  for (const StatePosition& extent : extents_of(layout_)) {
    const DbSpan span = data_span(extent, start, end);
    if (span.begin >= span.end) continue;
    const Result<bool> continues = walk_span(span, visit);
    if (!continues) return continues.status();
    if (!*continues) break;
  }
  return Status::ok();
}

// Replicas commit their batches at different entries. They must still visit the same rows in the
// same order, because the sizes decide whether the transaction is too large.
Result<bool> RocksRows::walk_span(const DbSpan& span, VisitRow visit) {
  const auto pending_row = [&](std::string_view key) -> std::optional<std::string_view> {
    if (batch_.rows.empty()) return std::nullopt;
    return batch_.rows.find(key.substr(0, kTabletPrefixBytes), key.substr(kTabletPrefixBytes));
  };
  std::map<std::string_view, size_t> written;
  for (size_t i = state_.first_pending_row; i < batch_.rows.size(); ++i) {
    const std::string_view key = batch_.rows.row(i).key;
    if (key < span.begin || key >= span.end) continue;
    if (const size_t bytes = pending_row(key).value_or("").size()) written[key] = bytes;
  }
  auto next_written = written.begin();
  const auto visit_written_before = [&](std::string_view key) {
    for (; next_written != written.end() && next_written->first < key; ++next_written) {
      if (!visit(next_written->first.substr(kTabletPrefixBytes), next_written->second))
        return false;
    }
    return true;
  };
  const auto visit_committed = [&](std::string_view key, size_t bytes) {
    return visit_written_before(key) &&
           (pending_row(key) || visit(key.substr(kTabletPrefixBytes), bytes));
  };
  DbSpan rest = span;
  const auto list = std::ranges::find_if(listed_, [&](const ListedSpan& other) {
    return other.span.begin == span.begin && other.span.end == span.end &&
           other.sizes.size() == other.keys.size();
  });
  if (list != listed_.end()) {
    for (size_t i = 0; i < list->keys.size(); ++i) {
      if (!visit_committed(list->keys[i], list->sizes[i])) return false;
    }
    if (!list->keys.empty()) rest.begin = list->keys.back() + '\0';
    if (list->complete) rest.begin = rest.end;
  }
  const Result<bool> continues =
      walk_committed(state_, rocksdb::ReadOptions(), rest, nullptr, visit_committed);
  if (!continues) return continues.status();
  return *continues && visit_written_before(span.end);
}

}  // namespace multiraft::kv
