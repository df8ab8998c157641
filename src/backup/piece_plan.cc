#include "backup/piece_plan.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"
#include "base/small_limits.h"

namespace multiraft::backup {
namespace {

constexpr std::string_view kPlanMagic = "MRMTPLAN";
constexpr std::string_view kSavedMagic = "MRMTPIEC";
constexpr std::string_view kTakenPrefix = "taken-";
constexpr std::string_view kSavedPrefix = "saved-";
constexpr size_t kPieceFileBytesMax = 64 * limits::kMiB;
constexpr size_t kDividedRangesMin = 32;
/// Each piece costs two small files.
constexpr size_t kPieceRangesMin = 4;
constexpr size_t kPiecesMax = 1'024;

std::string piece_path(std::string_view prefix, size_t piece) {
  return absl::StrCat(kPiecesDirectory, "/", std::string(prefix), piece);
}
std::string plan_path() { return absl::StrCat(kPiecesDirectory, "/PLAN"); }

/// False if the storage forbids overwriting, and another process was first.
Result<bool> write_shared(storage::Storage& storage, const std::string& path,
                          std::string_view bytes) {
  const Status written = storage::write_small(storage, path, bytes);
  if (written) return true;
  const bool is_lost_race = written.code() == StatusCode::kIoError &&
                            storage::read_small(storage, path, kPieceFileBytesMax).is_ok();
  return is_lost_race ? Result<bool>(false) : written;
}

Status malformed_pieces() {
  return {StatusCode::kCorruption,
          "a file in its directory \"pieces\" is damaged, or from another version of multiraftctl"};
}

}  // namespace

bool is_worth_dividing(size_t ranges) {
  return ranges >= limit_of("ranges of a divided backup", kDividedRangesMin, 2);
}

std::vector<std::string> piece_starts_for(const std::vector<RangeAnswer>& ranges) {
  const size_t step = std::max(limit_of("ranges of a piece", kPieceRangesMin),
                               (ranges.size() + kPiecesMax - 1) / kPiecesMax);
  std::vector<std::string> starts(1);
  for (size_t i = step; i < ranges.size(); i += step) {
    if (ranges[i].start > starts.back()) starts.push_back(ranges[i].start);
  }
  return starts;
}

std::string encode(const PiecePlan& plan) {
  return std::string(kPlanMagic) +
         encode_fields(plan.token, plan.snapshot, encode(plan.archive), plan.starts);
}

Result<PiecePlan> decode_piece_plan(std::string_view bytes) {
  PiecePlan plan;
  std::string_view list;
  if (!bytes.starts_with(kPlanMagic) ||
      !decode_fields(bytes.substr(kPlanMagic.size()), plan.token, plan.snapshot, list,
                     plan.starts) ||
      plan.starts.empty() || !plan.starts.front().empty() ||
      std::ranges::adjacent_find(plan.starts, std::greater_equal<>()) != plan.starts.end()) {
    return malformed_pieces();
  }
  Result<Archive> archive = decode_archive(list);
  if (!archive || archive->files.empty()) return malformed_pieces();
  plan.archive = std::move(*archive);
  return plan;
}

/// The list of an archive has a checksum, and refuses names that lead out of the directory.
std::string encode_saved_spans(std::string_view snapshot, const std::vector<SavedSpan>& spans) {
  Archive files{.cluster = {}, .files = {}, .is_packed = true};
  std::vector<std::string> boundaries;
  for (const SavedSpan& span : spans) {
    files.files.push_back(*span.file);
    boundaries.push_back(span.keys.start);
    boundaries.push_back(span.keys.end);
  }
  return std::string(kSavedMagic) + encode_fields(snapshot, encode(files), boundaries);
}

Result<std::vector<SavedSpan>> decode_saved_spans(std::string_view snapshot,
                                                  std::string_view bytes) {
  std::string_view named;
  std::string_view list;
  std::vector<std::string> boundaries;
  if (!bytes.starts_with(kSavedMagic) ||
      !decode_fields(bytes.substr(kSavedMagic.size()), named, list, boundaries) ||
      named != snapshot) {
    return malformed_pieces();
  }
  const Result<Archive> files = decode_archive(list);
  if (!files || 2 * files->files.size() != boundaries.size()) return malformed_pieces();
  std::vector<SavedSpan> spans;
  for (size_t i = 0; i < files->files.size(); ++i) {
    const ArchiveFile& file = files->files[i];
    spans.push_back({{boundaries[2 * i], boundaries[2 * i + 1]}, file.group, file});
    if (Span(spans.back().keys).is_empty()) return malformed_pieces();
  }
  return spans;
}

Status PieceFiles::write_plan(const PiecePlan& plan) {
  return storage::write_small(storage_, plan_path(), encode(plan));
}

Result<PiecePlan> PieceFiles::read_plan() {
  const Result<std::string> bytes = storage::read_small(storage_, plan_path(), kPieceFileBytesMax);
  return bytes ? decode_piece_plan(*bytes) : bytes.status();
}

Result<bool> PieceFiles::take(size_t piece) {
  const std::string path = piece_path(kTakenPrefix, piece);
  const Result<std::string> mark = storage::read_small(storage_, path, kPieceFileBytesMax);
  if (mark) return false;
  if (mark.status().code() != StatusCode::kNotFound) return mark.status();
  return write_shared(storage_, path, "");
}

Status PieceFiles::release_all() {
  const Result<storage::Listing> listing = storage_.list(kPiecesDirectory);
  if (!listing) return listing.status();
  for (const std::string& name : listing->files) {
    if (!name.starts_with(kTakenPrefix)) continue;
    // In write-once storage the marks stay, and the owner saves those pieces in its second pass.
    const Status removed = storage_.remove(absl::StrCat(kPiecesDirectory, "/", name));
    if (!removed) return removed.code() == StatusCode::kIoError ? Status::ok() : removed;
  }
  return Status::ok();
}

Status PieceFiles::write_saved(const PiecePlan& plan, size_t piece,
                               const std::vector<SavedSpan>& spans) {
  return write_shared(storage_, piece_path(kSavedPrefix, piece),
                      encode_saved_spans(plan.snapshot, spans))
      .status();
}

Result<std::vector<SavedSpan>> PieceFiles::read_saved(const PiecePlan& plan, size_t piece) {
  const Result<std::string> bytes =
      storage::read_small(storage_, piece_path(kSavedPrefix, piece), kPieceFileBytesMax);
  Result<std::vector<SavedSpan>> spans =
      bytes ? decode_saved_spans(plan.snapshot, *bytes) : bytes.status();
  const StatusCode code = spans.status().code();
  // A piece whose list is damaged is saved again.
  if (code == StatusCode::kNotFound || code == StatusCode::kCorruption) {
    return std::vector<SavedSpan>();
  }
  return spans;
}

Result<std::set<size_t>> PieceFiles::list_saved() {
  const Result<storage::Listing> listing = storage_.list(kPiecesDirectory);
  if (!listing) return listing.status();
  std::set<size_t> pieces;
  for (const std::string& name : listing->files) {
    size_t piece = 0;
    if (name.starts_with(kSavedPrefix) &&
        absl::SimpleAtoi(name.substr(kSavedPrefix.size()), &piece)) {
      pieces.insert(piece);
    }
  }
  return pieces;
}

}  // namespace multiraft::backup
