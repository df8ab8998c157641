// The part of Restorer that raises the revisions of groups, and loads the keys of the files.

#include <algorithm>

#include "backup/answers.h"
#include "backup/lock_value.h"
#include "backup/restore.h"
#include "backup/workers.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/stored_value.h"

namespace multiraft::backup {
namespace {

/// Enough to keep a node busy while its pieces wait for replicas in other regions.
constexpr size_t kPiecesPerNode = 8;
constexpr size_t kDefaultPiecesMax = 48;
/// More files at once reach more leaders, but a resumed run repeats the work of all but the first.
constexpr size_t kPiecesPerReader = 4;

/// Cuts the keys at the boundaries of the ranges, which are in the order of their keys.
void cut_span(const registry::RestoreSpan& keys, const std::vector<RangeAnswer>& ranges,
              std::vector<registry::RestoreSpan>& parts) {
  parts.push_back(keys);
  for (auto range = std::ranges::upper_bound(ranges, keys.start, {}, &RangeAnswer::start);
       range != ranges.end() && span_of(keys).ends_after(range->start); ++range) {
    if (range->start <= parts.back().start) continue;
    parts.back().end = range->start;
    parts.push_back({range->start, keys.end});
  }
}

}  // namespace

void Restorer::connect_to_nodes() {
  loader_.reset();
  nodes_.emplace(clients_, client_);
  loader_.emplace(clients_, *nodes_);
  parallel_ = options_.parallel != 0
                  ? options_.parallel
                  : std::min(kPiecesPerNode * nodes_->live_nodes(), kDefaultPiecesMax);
  parallel_steps_ = options_.parallel != 0 ? options_.parallel : kDefaultPiecesMax;
}

Status Restorer::raise_floors(const registry::RegistryView& former, kv::Revision floor,
                              bool closes) {
  const std::vector<GroupId> groups = explicit_groups();
  std::vector<registry::RestoreSpan> wanted = scope_.spans;
  if (!is_part() && former.ranges().size() > 0) wanted = {registry::RestoreSpan()};
  std::vector<registry::RestoreSpan> spans;
  if (!wanted.empty()) {
    const Result<std::vector<RangeAnswer>> ranges = list_ranges(client_);
    if (!ranges) return ranges.status();
    for (const registry::RestoreSpan& keys : wanted) cut_span(keys, *ranges, spans);
  }
  kv::Load group_marks{floor};
  kv::Load range_marks{floor};
  if (closes) {
    group_marks.closes.emplace_back();
    for (const registry::RestoreSpan& keys : wanted)
      range_marks.closes.emplace_back(keys.start, keys.end);
  }
  const size_t count = groups.size() + spans.size();
  Meter meter(env_, options_.progress, "raising revisions", "groups and ranges", count);
  return run_parallel(env_, parallel_steps_, count, [&](size_t i) {
    MR_RETURN_IF_ERROR(i < groups.size()
                           ? loader_->raise_group(groups[i], group_marks)
                           : loader_->raise_ranges(spans[i - groups.size()], range_marks));
    meter.add_done();
    return Status::ok();
  });
}

RowObserver Restorer::key_counter() {
  const KeySpan span =
      options_.only_keys ? KeySpan{options_.only_keys->start, options_.only_keys->end} : KeySpan();
  return [this, span](const ArchiveFile& file, const kv::Record& row) {
    const bool is_chosen =
        span.contains(row.key) || std::ranges::count(options_.only_groups, file.group) > 0;
    if (row.space != kv::Space::kData || !is_chosen) return;
    if (!has_chosen_keys_) has_chosen_keys_ = true;
    const std::optional<kv::StoredValue> stored = kv::decode_stored(row.stored);
    const uint64_t expires_ms = stored ? stored->expires_at.value : 0;
    if (expires_ms > archive_.snapshot_ms && expires_ms <= began_ms_ &&
        !is_lock_value(stored->value)) {
      ++expired_keys_;
    }
  };
}

void Restorer::warn_of_expired_keys() const {
  if (expired_keys_ == 0) return;
  // Only a full restore makes the cluster related to the backup.
  const bool stays_unrelated = is_part() && !check_related("", origin_, history_);
  options_.warn("warning: " + std::to_string(expired_keys_) +
                " keys of the backup have expired since it was saved, so the restore does not "
                "bring them back. To get those of the sharded keyspace, run this afterwards, with "
                "the same endpoints and credentials: " +
                options_.revival_command + (stays_unrelated ? " --other-cluster" : ""));
}

RowSource Restorer::rows_of(const ArchiveFile& file) {
  // The keys are counted while they are checked, unless the caller has done the checking.
  const RowObserver count = options_.is_checked ? key_counter() : nullptr;
  return [source = options_.source, file, count, holes = holes_,
          number = file_numbers_.at(file.name)](const RecordSink& sink) {
    const RecordSink counting_sink = [&](const kv::Record& row) {
      count(file, row);
      return sink(row);
    };
    const Result<StateSummary> read = source->read(file, count ? counting_sink : sink);
    return read && holes ? holes->add(number, read->descriptor) : read.status();
  };
}

Status Restorer::load_files() {
  MR_RETURN_IF_ERROR(journal_.advance({1, 0}));
  std::vector<LoadPipeline::File> files;
  for (const ArchiveFile& file : archive_.files) {
    const uint64_t number = file_numbers_.at(file.name);
    if (file.is_registry() || number < resumed_at_.file) continue;
    const GroupId group = is_range_group(file.group) ? GroupId() : file.group;
    files.push_back(
        {number, group, rows_of(file), chosen_keys_[file.name], stores_.contains(group)});
  }
  MR_RETURN_IF_ERROR(load(std::move(files)));
  return journal_.advance({file_numbers_.size(), 0});
}

Status Restorer::load(std::vector<LoadPipeline::File> files, bool records_progress) {
  LoadPipeline::Options options{
      .floor = floor_,
      .parallel = parallel_,
      .readers = (parallel_ + kPiecesPerReader - 1) / kPiecesPerReader,
      .resumed_at = resumed_at_,
      .record = [this](registry::RestorePosition position) { return journal_.advance(position); },
      .progress = options_.progress};
  // The position 0 changes nothing, but is refused if the run is over.
  if (!records_progress) options.record = [this](auto) { return journal_.advance({}); };
  if (options_.share.count > 1) {
    options.files_done = [this] {
      NodeClients::Route any_node(*nodes_, NodeId());
      RestoreJournal others(any_node);
      const registry::RestoreRecord* const record = others.read() ? others.unfinished() : nullptr;
      return record != nullptr && record->run == floor_.value ? record->position.file : 0;
    };
  }
  return LoadPipeline(env_, *nodes_, *loader_, std::move(files), std::move(options)).run();
}

}  // namespace multiraft::backup
