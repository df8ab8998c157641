#include "inspect/log_walker.h"

#include <algorithm>
#include <memory>

#include "log/footer.h"
#include "log/format.h"
#include "log/segment_maker.h"
#include "log/verify.h"

namespace multiraft::inspect {
namespace {

using log::BatchHeader;
using log::BatchKind;
using log::BatchState;
using log::kBlockBytes;
using log::ScannedBatch;
using log::SegmentScanner;

struct OpenSegment {
  std::shared_ptr<log::SegmentFile> file;  ///< Null if its header is damaged.
  std::unique_ptr<SegmentScanner> scanner;
};

class Walk {
 public:
  Walk(env::FileSystem& files, LogReport& report, const RecordVisitor& visit)
      : files_(files), report_(report), visit_(visit) {}

  Status add(const std::string& path, uint64_t id);
  Status run();
  Status check_missing();

 private:
  Status walk(size_t at);
  /// Reads consecutive batches from `offset` on, and sets `offset` to their end.
  Status follow(size_t at, uint64_t& offset);
  Result<bool> continues_in(size_t at);
  Status look_inside(size_t at, uint64_t offset, const ScannedBatch& batch);
  void check_footer(size_t at, uint64_t offset, const ScannedBatch& batch);
  Status judge(size_t at, uint64_t offset, bool& stop);
  /// The largest `synced` of any batch from this position on.
  Result<uint64_t> highest_mark_from(size_t at, uint64_t offset);
  /// Position of the next intact batch in this segment that is newer than those read so far.
  Result<std::optional<uint64_t>> next_intact(size_t at, uint64_t offset);
  void damage(size_t at, uint64_t offset, std::string what, std::vector<GroupId> groups = {});
  bool follows(const BatchHeader& header) const {
    return !any_ || (header.sequence == sequence_ + 1 && header.previous == checksum_);
  }

  env::FileSystem& files_;
  LogReport& report_;
  const RecordVisitor& visit_;
  std::vector<OpenSegment> segments_;
  bool any_ = false;  ///< The next batch must follow the last one.
  uint64_t sequence_ = 0;
  uint32_t checksum_ = 0;
  uint64_t needed_segment_ = 0;
  log::RecordView record_;
};

void Walk::damage(size_t at, uint64_t offset, std::string what, std::vector<GroupId> groups) {
  SegmentReport& segment = report_.segments[at];
  segment.state = "damaged";
  report_.damages.push_back({segment.file, offset, std::move(what), std::move(groups)});
}

Status Walk::add(const std::string& path, uint64_t id) {
  SegmentReport& segment = report_.segments.emplace_back();
  OpenSegment& open = segments_.emplace_back();
  segment.file = path;
  segment.id = id;
  auto file = log::SegmentMaker::open(files_, path);
  if (!file) {
    if (file.status().code() != StatusCode::kCorruption) return file.status();
    damage(segments_.size() - 1, 0,
           "the segment header fails its checksum: nothing in it can be read");
    return Status::ok();
  }
  auto bytes = (*file)->file->size();
  if (!bytes) return bytes.status();
  open.file = std::move(*file);
  const log::SegmentHeader& header = open.file->header;
  if (id == 0) segment.id = header.id;
  segment.bytes = *bytes;
  segment.made_bytes = header.bytes;
  if (report_.log_id == 0) report_.log_id = header.log_id;
  if (header.log_id != report_.log_id || header.id != segment.id) {
    damage(segments_.size() - 1, 0, "the segment belongs to another log or was renamed");
    open.file.reset();
    return Status::ok();
  }
  open.scanner =
      std::make_unique<SegmentScanner>(*open.file->file, header, std::min(*bytes, header.bytes));
  return Status::ok();
}

Status Walk::run() {
  for (size_t at = 0; at < segments_.size(); ++at) {
    if (!segments_[at].scanner) {
      any_ = false;
      continue;
    }
    uint64_t offset = kBlockBytes;
    bool stop = false;
    while (true) {
      MR_RETURN_IF_ERROR(follow(at, offset));
      if (report_.segments[at].footer) break;
      if (at + 1 < segments_.size() && any_) {
        Result<bool> more = continues_in(at + 1);
        if (!more) return more.status();
        if (*more) break;
      }
      MR_RETURN_IF_ERROR(judge(at, offset, stop));
      if (stop) break;
      // After damage, continue with the next intact batch without comparing it to the last one.
      auto next = next_intact(at, offset);
      if (!next) return next.status();
      any_ = false;
      if (!*next) break;
      offset = **next;
    }
    if (stop) break;
  }
  report_.last_sequence = sequence_;
  return Status::ok();
}

Status Walk::follow(size_t at, uint64_t& offset) {
  SegmentReport& segment = report_.segments[at];
  while (true) {
    ScannedBatch batch;
    auto state = segments_[at].scanner->read(offset, batch);
    if (!state) return state.status();
    if (*state != BatchState::kValid || !follows(batch.header)) return Status::ok();
    const BatchHeader header = batch.header;
    any_ = true;
    sequence_ = header.sequence;
    checksum_ = header.checksum;
    needed_segment_ = header.needed_segment;
    if (segment.batches++ == 0) segment.first_sequence = header.sequence;
    segment.last_sequence = header.sequence;
    segment.synced = std::max(segment.synced, header.synced);
    if (segment.state == "prepared") segment.state = "written";
    if (header.kind == BatchKind::kFooter) {
      segment.footer = true;
      if (segment.state == "written") segment.state = "full";
      check_footer(at, offset, batch);
      return Status::ok();
    }
    MR_RETURN_IF_ERROR(look_inside(at, offset, batch));
    offset += header.total_bytes();
  }
}

Status Walk::look_inside(size_t at, uint64_t offset, const ScannedBatch& batch) {
  SegmentReport& segment = report_.segments[at];
  size_t position = 0;
  for (uint32_t i = 0; i < batch.header.records; ++i) {
    if (!log::decode_record(batch.body, position, record_)) {
      damage(at, offset, "record " + std::to_string(i) + " of the batch is malformed");
      return Status::ok();
    }
    ++segment.records;
    segment.entries += record_.entries.size();
    for (const log::EntryView& entry : record_.entries) {
      if (entry.checksum == log::entry_checksum(record_.group, entry)) continue;
      damage(at, offset, "entry " + to_string(entry.index) + " fails its checksum",
             {record_.group});
    }
    if (visit_) {
      visit_({segment.file, segment.id, offset, batch.header.sequence, record_});
    }
  }
  return Status::ok();
}

void Walk::check_footer(size_t at, uint64_t offset, const ScannedBatch& batch) {
  size_t position = 0;
  log::FooterGroup group;
  for (uint32_t i = 0; i < batch.header.records; ++i) {
    if (log::decode_footer_group(batch.body, position, group)) continue;
    damage(at, offset, "item " + std::to_string(i) + " of the footer is malformed");
    return;
  }
  const log::SegmentHeader& header = segments_[at].file->header;
  const uint64_t trailer = header.bytes - kBlockBytes;
  auto bytes = segments_[at].scanner->bytes(trailer, log::kTrailerBytes);
  // The trailer is a separate write, so a crash can lose it. Reading the whole segment at the next
  // start is slower but correct.
  if (!bytes || log::decode_trailer(*bytes, header.seed()) != offset) {
    report_.notes.push_back(
        {report_.segments[at].file,
         trailer,
         "the trailer does not point to a footer; the whole segment is read instead",
         {}});
  }
}

Result<bool> Walk::continues_in(size_t at) {
  if (!segments_[at].scanner) return false;
  ScannedBatch batch;
  auto state = segments_[at].scanner->read(kBlockBytes, batch);
  if (!state) return state.status();
  return *state == BatchState::kValid && follows(batch.header);
}

Status Walk::judge(size_t at, uint64_t offset, bool& stop) {
  auto synced_mark = highest_mark_from(at, offset);
  if (!synced_mark) return synced_mark.status();
  SegmentScanner& scanner = *segments_[at].scanner;
  const Result<bool> is_cut = scanner.is_cut_at(offset, sequence_ + 1);
  if (!is_cut) return is_cut.status();
  if (*is_cut) {
    damage(at, offset, log::cut_description(scanner.file_bytes(), segments_[at].file->header));
    return Status::ok();
  }
  if (*synced_mark > sequence_ || !any_) {
    if (*synced_mark == 0) {
      stop = true;
      return Status::ok();  // The log is empty.
    }
    std::string group = log::damaged_group(scanner, offset);
    damage(at, offset,
           "batch " + std::to_string(sequence_ + 1) +
               " fails its checksum, and it was durable (synced " + "up to batch " +
               std::to_string(*synced_mark) + "), " + group);
    return Status::ok();
  }
  stop = true;
  BatchHeader header;
  auto state = scanner.read_header(offset, header);
  if (!state) return state.status();
  const bool has_header = *state == BatchState::kValid && header.sequence > sequence_;
  if (!has_header) {
    auto head = scanner.bytes(offset, log::kBatchHeaderBytes);
    if (!head) return head.status();
    if (!log::looks_like_batch(*head, sequence_ + 1)) return Status::ok();
  }
  const uint64_t bytes = has_header ? header.total_bytes() : kBlockBytes;
  const std::string what = "an incomplete write of " + std::to_string(bytes) +
                           " bytes that was never confirmed to anybody; the next start removes it";
  report_.torn_tail = Damage{report_.segments[at].file, offset, what, {}};
  return Status::ok();
}

Result<uint64_t> Walk::highest_mark_from(size_t at, uint64_t offset) {
  uint64_t synced_mark = 0;
  for (; at < segments_.size(); ++at, offset = kBlockBytes) {
    SegmentScanner* scanner = segments_[at].scanner.get();
    if (!scanner) continue;
    for (; offset < scanner->file_bytes(); offset += kBlockBytes) {
      BatchHeader header;
      auto state = scanner->read_header(offset, header);
      if (!state) return state.status();
      if (*state == BatchState::kValid) synced_mark = std::max(synced_mark, header.synced);
    }
  }
  return synced_mark;
}

Result<std::optional<uint64_t>> Walk::next_intact(size_t at, uint64_t offset) {
  SegmentScanner& scanner = *segments_[at].scanner;
  for (offset += kBlockBytes; offset < scanner.file_bytes(); offset += kBlockBytes) {
    ScannedBatch batch;
    auto state = scanner.read(offset, batch);
    if (!state) return state.status();
    if (*state == BatchState::kValid && batch.header.sequence > sequence_) {
      return std::optional<uint64_t>(offset);
    }
  }
  return std::optional<uint64_t>();
}

Status Walk::check_missing() {
  if (segments_.empty()) return Status::ok();
  // As in log/recovery.cc: a log without any batch can only begin with segment 1.
  const uint64_t first = report_.segments.front().id;
  const bool empty = std::all_of(report_.segments.begin(), report_.segments.end(),
                                 [](const SegmentReport& s) { return s.state == "prepared"; });
  const uint64_t missing = empty ? first - 1 : needed_segment_;
  if (missing != 0 && missing < first) {
    report_.damages.push_back({report_.directory + "/" + log::segment_file_name(missing),
                               0,
                               "this segment is missing",
                               {}});
  }
  return Status::ok();
}

}  // namespace

Result<LogReport> walk_log(env::FileSystem& files, const std::string& directory,
                           const RecordVisitor& visit) {
  auto names = files.list(directory);
  if (!names) return names.status();
  LogReport report;
  report.directory = directory;
  std::vector<uint64_t> ids;
  for (const std::string& name : *names) {
    if (auto id = log::parse_segment_file_name(name)) ids.push_back(*id);
    if (name.ends_with(log::kSpareSuffix)) ++report.spares;
    if (name.ends_with(log::kNewSuffix)) ++report.unfinished;
  }
  std::sort(ids.begin(), ids.end());
  // As in recovery: the log is the newest sequence of segments without a gap.
  size_t from = ids.empty() ? 0 : ids.size() - 1;
  while (from > 0 && ids[from - 1] + 1 == ids[from]) --from;
  Walk walk(files, report, visit);
  for (size_t i = from; i < ids.size(); ++i) {
    MR_RETURN_IF_ERROR(walk.add(directory + "/" + log::segment_file_name(ids[i]), ids[i]));
  }
  MR_RETURN_IF_ERROR(walk.run());
  MR_RETURN_IF_ERROR(walk.check_missing());
  for (size_t i = 0; i < from; ++i) {
    SegmentReport obsolete;
    obsolete.file = directory + "/" + log::segment_file_name(ids[i]);
    obsolete.id = ids[i];
    obsolete.state = "obsolete";
    report.segments.insert(report.segments.begin() + static_cast<ptrdiff_t>(i), obsolete);
  }
  return report;
}

Result<LogReport> walk_segment(env::FileSystem& files, const std::string& path,
                               const RecordVisitor& visit) {
  LogReport report;
  report.directory = path;
  Walk walk(files, report, visit);
  MR_RETURN_IF_ERROR(walk.add(path, 0));
  MR_RETURN_IF_ERROR(walk.run());
  return report;
}

}  // namespace multiraft::inspect
