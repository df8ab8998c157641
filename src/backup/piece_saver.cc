#include "backup/piece_saver.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "backup/workers.h"

namespace multiraft::backup {
namespace {

constexpr int64_t kPiecePollNs = 500 * env::kMillisecond;
/// Another process counts as gone after this time, and twice that of the longest own piece.
constexpr int64_t kPiecePatienceNs = 5 * env::kSecond;

}  // namespace

PieceSaver::PieceSaver(const Clients& clients, storage::Storage& storage, const PiecePlan& plan,
                       std::vector<RangeAnswer> ranges, RangeSaver& saver, size_t parallel,
                       const Progress& progress)
    : clients_(clients),
      storage_(storage),
      plan_(plan),
      ranges_(std::move(ranges)),
      saver_(saver),
      parallel_(parallel),
      meter_(clients.environment(), progress, "saving", "ranges", ranges_.size()),
      is_own_(plan.starts.size()) {}

Status PieceSaver::save_all() {
  std::vector<size_t> order(plan_.starts.size());
  std::ranges::iota(order, 0);
  MR_RETURN_IF_ERROR(save_free(order));
  MR_RETURN_IF_ERROR(await_others());
  std::erase_if(order, [this](size_t piece) { return is_own_[piece] != 0; });
  MR_RETURN_IF_ERROR(run_parallel(clients_.environment(), parallel_, order.size(),
                                  [&](size_t index) { return save_piece(order[index]); }));
  return collect();
}

Result<uint64_t> PieceSaver::help() {
  std::vector<size_t> order(plan_.starts.size());
  std::ranges::iota(order, 0);
  std::ranges::reverse(order);
  std::ranges::rotate(
      order,
      order.begin() + static_cast<ptrdiff_t>(clients_.environment().random_u64() % order.size()));
  MR_RETURN_IF_ERROR(save_free(order));
  return saved_ranges_.load();
}

Status PieceSaver::save_free(const std::vector<size_t>& order) {
  return run_parallel(clients_.environment(), parallel_, order.size(), [&](size_t index) {
    MR_RETURN_IF_ERROR(clients_.check_running());
    MR_RETURN_IF_ERROR(saver_.check_claim());
    const Result<bool> is_taken = files_.take(order[index]);
    if (!is_taken || !*is_taken) return is_taken.status();
    is_own_[order[index]] = 1;
    return save_piece(order[index]);
  });
}

Status PieceSaver::save_piece(size_t piece) {
  const env::Clock& clock = clients_.environment().clock();
  const env::MonotonicTime began = clock.now();
  Result<std::vector<SavedSpan>> spans = files_.read_saved(plan_, piece);
  if (!spans) return spans.status();
  KeyCover cover;
  for (const SavedSpan& span : *spans) cover.add(span);
  const size_t saved_before = spans->size();
  const KeySpan keys = plan_.keys_of(piece);
  Status status;
  for (auto range = std::ranges::lower_bound(ranges_, keys.start, {}, &RangeAnswer::start);
       status && range != ranges_.end() && Span(keys).ends_after(range->start); ++range) {
    if (cover.covers({range->start, range->end})) {
      meter_.add_done();
      continue;
    }
    Result<std::optional<SavedSpan>> saved = saver_.save_once(*range, meter_);
    status = saved.status();
    if (!saved || !*saved) continue;
    cover.add(spans->emplace_back(std::move(**saved)));
    ++saved_ranges_;
  }
  const bool is_unavailable = status.code() == StatusCode::kUnavailable;
  if (spans->size() > saved_before && (status || is_unavailable)) {
    MR_RETURN_IF_ERROR(files_.write_saved(plan_, piece, *spans));
  }
  if (status) {
    failures_in_a_row_ = 0;
    longest_ns_ = std::max(longest_ns_.load(), clock.now() - began);
  }
  // If the whole cluster is down, each further piece would only wait for its time limit.
  const bool may_skip = is_unavailable && !saver_.has_snapshot_expired() &&
                        (++failures_in_a_row_ <= 2 * parallel_ || saver_.accepts_missing());
  return may_skip ? Status::ok() : status;
}

Status PieceSaver::await_others() {
  const env::Clock& clock = clients_.environment().clock();
  env::MonotonicTime progress_at = clock.now();
  for (size_t awaited_before = SIZE_MAX;; (void)clients_.pause(kPiecePollNs)) {
    MR_RETURN_IF_ERROR(clients_.check_running());
    const Result<std::set<size_t>> saved = files_.list_saved();
    if (!saved) return saved.status();
    const auto awaited = static_cast<size_t>(std::ranges::count_if(
        std::views::iota(size_t{0}, is_own_.size()),
        [&](size_t piece) { return !is_own_[piece] && !saved->contains(piece); }));
    if (std::exchange(awaited_before, awaited) != awaited) progress_at = clock.now();
    if (awaited == 0 || clock.now() - progress_at >= kPiecePatienceNs + 2 * longest_ns_) {
      return Status::ok();
    }
    meter_.say("waiting for " + std::to_string(awaited) + " pieces of other processes");
  }
}

/// A listed file may have been deleted since it was saved, so only existing files count.
Status PieceSaver::collect() {
  std::vector<std::vector<SavedSpan>> pieces(plan_.starts.size());
  MR_RETURN_IF_ERROR(
      run_parallel(clients_.environment(), parallel_, pieces.size(), [&](size_t piece) {
        Result<std::vector<SavedSpan>> spans = files_.read_saved(plan_, piece);
        if (spans) pieces[piece] = std::move(*spans);
        return spans.status();
      }));
  const Result<storage::Listing> listing = storage_.list("");
  if (!listing) return listing.status();
  for (SavedSpan& span : pieces | std::views::join) {
    if (std::ranges::binary_search(listing->files, span.file->name))
      saver_.add_saved(std::move(span));
  }
  meter_.finish();
  return Status::ok();
}

}  // namespace multiraft::backup
