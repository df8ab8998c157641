// Reads committed state. Single keys are read directly from their known tablet, everything else
// from a consistent view of the database.

#include <rocksdb/iterator.h>
#include <rocksdb/perf_context.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/command.h"
#include "kv/read_allowance.h"
#include "kv/rocks/rocks_counts.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/rocks/sparing_iterator.h"
#include "kv/scan_page.h"
#include "kv/txn/locked_page.h"
#include "kv/txn/part_rows.h"

namespace multiraft::kv {
namespace {

/// How many deleted keys a scan on a worker skips at a time; this takes some hundred us.
constexpr uint64_t kDeletedKeysAtOnce = 1'000;
/// How many keys a worker counts at a time.
constexpr uint64_t kKeysCountedAtOnce = 10'000;
/// A scan that has stepped over more hidden rows than this sends the next scans to the pool.
constexpr uint64_t kHiddenRowsMax = 10'000;
constexpr int kScansKeptOffTheWorker = 16;

Status check_readable(GroupId group, const RangeDescriptor& range, std::string_view key) {
  if (!range.owns(key)) return not_owned_status(group);
  return range.fences.empty() ? Status::ok() : fenced_status(range.fences.blocking_read(key));
}

uint64_t memtable_steps() {
  const rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  return counts.next_on_memtable_count + counts.prev_on_memtable_count;
}

}  // namespace

rocksdb::ReadOptions read_options(ReadTier tier) {
  rocksdb::ReadOptions options;
  options.read_tier = tier == ReadTier::kCached ? rocksdb::kBlockCacheTier : rocksdb::kReadAllTier;
  return options;
}

Status damaged_value(GroupId group) {
  return {StatusCode::kCorruption, "a value of group " + to_string(group) + " does not decode"};
}

Status read_status(const rocksdb::Status& status, GroupId group) {
  if (status.ok()) return Status::ok();
  if (status.IsIncomplete()) {
    MR_COVERAGE("kv: cached read needs the disk");
    return {StatusCode::kUnavailable, "not in memory"};
  }
  return from_rocks(status, "read of group " + to_string(group));
}

DataKey::DataKey(std::string_view prefix, std::string_view key)
    : size_(prefix.size() + key.size()) {
  MR_ASSERT(size_ <= bytes_.size());
  std::memcpy(bytes_.data(), prefix.data(), prefix.size());
  if (!key.empty()) std::memcpy(bytes_.data() + prefix.size(), key.data(), key.size());
}

RocksView::RocksView(const RocksState& state)
    : state_(state), snapshot_(state.engine.db().GetSnapshot()) {}

RocksView::~RocksView() {
  if (snapshot_ != nullptr) state_.engine.db().ReleaseSnapshot(snapshot_);
}

Status RocksView::open(ReadTier tier) {
  Result<StatePosition> position = state_.engine.read_position(state_.position_key, options(tier));
  // Check this after the read, so that a group that is deleted meanwhile does not look empty.
  if (state_.closed) return closed_status();
  if (!position) return position.status();
  at_ = std::move(*position);
  // Nothing was written yet, so its future tablet is empty.
  if (!at_.tablet) at_.tablet = state_.tablet;
  return Status::ok();
}

rocksdb::ReadOptions RocksView::options(ReadTier tier) const {
  rocksdb::ReadOptions options = read_options(tier);
  options.snapshot = snapshot_;
  return options;
}

RocksState::RocksState(RocksEngine& the_engine, GroupId the_group, const StatePosition& position,
                       Durability the_durability)
    : engine(the_engine),
      group(the_group),
      position_key(kv::position_key(the_group)),
      locks(std::make_shared<TxnTable>(the_group, the_engine.listeners().transactions)),
      durability(std::move(the_durability)) {
  set_applied(position);
}

void RocksState::set_applied(const StatePosition& position) {
  applied = position;
  stored_position = encode_position(position);
  tablet = position.tablet;
  extent_count = 1 + position.further.size();
  committed_ = std::make_shared<const RangeDescriptor>(position.position.descriptor);
  bounded = committed_->kind != RangeDescriptor::Kind::kExplicit;
  engine.expiry().own(position);
}

void RocksState::begin_reshape() {
  if (reshaped) ++moves;
}

void RocksState::end_reshape(bool done) {
  if (!reshaped) return;
  if (done) {
    reshaped = false;
    const MutexLock lock(mutex);
    committed_ = std::make_shared<const RangeDescriptor>(applied.position.descriptor);
    bounded = committed_->kind != RangeDescriptor::Kind::kExplicit;
    extent_count = 1 + applied.further.size();
    engine.expiry().own(applied);
  }
  ++moves;
}

Status RocksState::check_owner(std::string_view key) const {
  return bounded ? check_readable(group, *committed_descriptor(), key) : Status::ok();
}

bool RocksState::has_unflushed() {
  const MutexLock lock(mutex);
  durability.advance(engine.tracker().durable_epoch());
  return pending || !durability.complete();
}

namespace {

/// Reads one row of Space::kData.
Result<std::optional<KvValue>> read_value(const RocksState& state, TabletId tablet,
                                          std::string_view key,
                                          const rocksdb::ReadOptions& options) {
  rocksdb::PinnableSlice stored;
  const rocksdb::Status read =
      get_row(state.engine.db(), options,
              DataKey(TabletPrefix(tablet, Space::kData).view(), key).slice(), stored);
  if (state.closed) return closed_status();
  if (read.IsNotFound()) return std::optional<KvValue>();
  MR_RETURN_IF_ERROR(read_status(read, state.group));
  const std::optional<StoredValue> value = decode_stored(to_view(stored));
  if (!value) return damaged_value(state.group);
  return std::optional<KvValue>(
      KvValue{SharedBytes::copy_of(value->value), value->revision, value->expires_at});
}

/// Fills one page of a scan from the spans of successive extents.
class SpanScanner {
 public:
  SpanScanner(const RocksState& state, const RocksView& view, const ScanRequest& request)
      : state_(state),
        view_(view),
        request_(request),
        page_(request),
        allowance_(request.tier, kKeysCountedAtOnce) {}

  bool full() const { return full_; }
  Status add(const DbSpan& span) {
    if (span.begin >= span.end) return Status::ok();
    const rocksdb::Slice lower_bound = to_slice(span.begin);
    const rocksdb::Slice upper_bound = to_slice(span.end);
    const bool cached = request_.tier == ReadTier::kCached;
    rocksdb::ReadOptions options = view_.options(request_.tier);
    if (cached) options.max_skippable_internal_keys = kDeletedKeysAtOnce;
    options.iterate_lower_bound = &lower_bound;
    options.iterate_upper_bound = &upper_bound;
    SparingIterator it(state_.engine.db(), options);
    StepCount steps;
    const uint64_t memtable_steps_before = memtable_steps();
    uint64_t found = 0;
    request_.reverse ? it->SeekToLast() : it->Seek(lower_bound);
    for (; it->Valid(); it.step(request_.reverse)) {
      ++found;
      if (!allowance_.take(0, steps.take_new_rows())) return allowance_.status();
      if (request_.count_only) {
        ++counted_;
        continue;
      }
      const std::string_view key = to_view(it->key()).substr(kTabletPrefixBytes);
      full_ = !page_.has_room_for(key);
      if (full_) break;
      const std::optional<StoredValue> value = decode_stored(to_view(it->value()));
      if (!value) return damaged_value(state_.group);
      page_.add(key, request_.keys_only ? SharedBytes() : page_.copy_value(value->value), *value);
    }
    note_hidden_rows(memtable_steps() - memtable_steps_before, found + steps.rows());
    if (it->status().ok() && steps.is_high(found)) {
      DbSpan walked = span;
      if (it->Valid()) (request_.reverse ? walked.begin : walked.end) = it->key().ToString();
      state_.engine.garbage().stepped_over(std::move(walked), steps.rows());
    }
    return read_status(it->status(), state_.group);
  }
  ScanPage take() {
    ScanPage page = page_.take(view_.at().position.revision());
    if (request_.count_only) page.count = counted_;
    return page;
  }

 private:
  /// RocksDB steps over the rows under a range tombstone of the same memtable without a limit, and
  /// without returning in between. Such a scan cannot be stopped, so it is charged afterwards.
  void note_hidden_rows(uint64_t steps, uint64_t rows_seen) const {
    if (steps <= rows_seen + kHiddenRowsMax) return;
    admission::Meter::count((steps - rows_seen) * admission::kRowCost);
    state_.scans_for_the_pool = kScansKeptOffTheWorker;
  }

  const RocksState& state_;
  const RocksView& view_;
  const ScanRequest& request_;
  PageBuilder page_;
  ReadAllowance allowance_;
  uint64_t counted_ = 0;
  bool full_ = false;
};

/// Calls `read(FindKey, WalkSpan)` with the rows of an open view.
template <class Read>
std::invoke_result_t<Read, FindKey, WalkSpan> with_rows(const RocksState& state,
                                                        const RocksView& view, ReadTier tier,
                                                        const Read& read) {
  rocksdb::PinnableSlice stored;
  const auto find = [&](std::string_view key) {
    const TabletPrefix prefix(tablet_of_row(view.at(), Space::kData, key), Space::kData);
    return find_committed(state, prefix.view(), key, view.options(tier), stored);
  };
  ReadAllowance allowance(tier);
  const auto walk = [&](std::string_view start, std::string_view end, VisitRow visit) {
    return walk_view(state, view, tier, allowance, {start, end}, visit);
  };
  auto result = read(std::cref(find), std::cref(walk));
  if (state.closed) return closed_status();
  return result;
}

}  // namespace

Result<std::optional<KvValue>> RocksState::get(std::string_view key, ReadTier tier) const {
  if (!valid_key(key)) return std::optional<KvValue>();
  const uint64_t moves_before = moves;
  if (moves_before % 2 == 0 && extent_count == 1) {
    MR_RETURN_IF_ERROR(check_owner(key));
    Result<std::optional<KvValue>> value = read_value(*this, tablet, key, read_options(tier));
    if (moves == moves_before) return value;
  }
  if (extent_count == 1) MR_COVERAGE("kv: read while another state takes the place");
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(tier));
  MR_RETURN_IF_ERROR(check_readable(group, view.at().position.descriptor, key));
  return read_value(*this, tablet_of_row(view.at(), Space::kData, key), key, view.options(tier));
}

Result<std::optional<KvValue>> RocksState::get_between_adds(std::string_view key,
                                                            ReadTier tier) const {
  if (!valid_key(key)) return std::optional<KvValue>();
  // A view costs more than the read itself, and most ranges never have an add.
  if (!locks->has_had_adds()) {
    Result<std::optional<KvValue>> value = get(key, tier);
    if (!locks->has_had_adds()) return value;
  }
  std::optional<RocksView> taken;
  const bool has_adds = locks->has_adds(key, [&] { taken.emplace(*this); });
  RocksView& view = *taken;
  MR_RETURN_IF_ERROR(view.open(tier));
  MR_RETURN_IF_ERROR(check_readable(group, view.at().position.descriptor, key));
  if (has_adds) return locked_adds_status();
  return read_value(*this, tablet_of_row(view.at(), Space::kData, key), key, view.options(tier));
}

Result<ScanPage> RocksState::scan(const ScanRequest& whole) const {
  if (whole.snapshot != 0) return scan_snapshot(whole);
  if (whole.tier == ReadTier::kCached && scans_for_the_pool > 0) {
    --scans_for_the_pool;
    return Status(StatusCode::kUnavailable, "scans have to skip too many deleted keys");
  }
  std::optional<RocksView> taken;
  const PageBeforeLock part(whole, locks->first_change(whole.start, whole.end, whole.reverse,
                                                       [&] { taken.emplace(*this); }));
  const ScanRequest& request = part.request();
  RocksView& view = *taken;
  MR_RETURN_IF_ERROR(view.open(request.tier));
  if (!view.at().position.descriptor.owns(whole.start, whole.end)) {
    return not_owned_status(group);
  }
  MR_RETURN_IF_ERROR(whole.check_fences(view.at().position.descriptor.fences));
  MR_RETURN_IF_ERROR(part.check_adds());
  std::vector<StatePosition> extents = extents_of(view.at());
  if (request.reverse) std::reverse(extents.begin(), extents.end());
  SpanScanner scanner(*this, view, request);
  Status status;
  for (size_t i = 0; i < extents.size() && status && !scanner.full(); ++i) {
    status = scanner.add(data_span(extents[i], request.start, request.end));
  }
  if (closed) return closed_status();
  MR_RETURN_IF_ERROR(status);
  return part.lead_on(scanner.take());
}

Result<Outcome> RocksState::read(const Transaction& transaction, ReadTier tier) const {
  std::optional<RocksView> taken;
  const bool is_locked = locks->changes_any(transaction, [&] { taken.emplace(*this); });
  RocksView& view = *taken;
  MR_RETURN_IF_ERROR(view.open(tier));
  if (!owns_all(view.at().position.descriptor, transaction)) return not_owned_status(group);
  MR_RETURN_IF_ERROR(fenced_status(view.at().position.descriptor.fences.blocking(transaction)));
  if (is_locked)
    return Outcome{.code = ResultCode::kLocked, .revision = view.at().position.revision()};
  return with_rows(*this, view, tier, [&](FindKey find, WalkSpan walk) {
    return run_reads(transaction, view.at().position.revision(),
                     {std::move(find), std::move(walk)});
  });
}

Result<PartRows> RocksState::read_part(std::span<const Selector> selectors, size_t bytes_max,
                                       ReadTier tier) const {
  std::optional<RocksView> taken;
  const bool is_locked = locks->changes_any(claims_of(selectors), [&] { taken.emplace(*this); });
  MR_RETURN_IF_ERROR(taken->open(tier));
  const auto& at = taken->at().position;
  return with_rows(*this, *taken, tier, [&](FindKey find, WalkSpan walk) {
    return select_rows(
        {group, at.descriptor, at.revision(), is_locked, std::move(find), std::move(walk)},
        selectors, bytes_max);
  });
}

Result<std::vector<ExpiredKey>> RocksState::expired(WallTime now, size_t keys_max) const {
  // Keys committed from now on may be missing in the view; earlier ones are in it.
  engine.schedule().begin_check(group);
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  Result<ExpiryIndex::Due> due = ExpiryIndex::Due();
  if (!view.at().position.descriptor.frozen && !view.at().position.descriptor.is_unclaimed())
    due = engine.expiry().find_due(view.at(), now, keys_max);
  if (closed) return closed_status();
  if (!due) return due.status();
  engine.schedule().end_check(group, due->first);
  return std::move(due->keys);
}

}  // namespace multiraft::kv
