#include "backup/agent/retention_files.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.h"

namespace multiraft::agent {
namespace {

constexpr std::string_view kAgesMagic = "MRMTAGES";
constexpr size_t kAgedPathBytesMax = 200;
/// Durations are also computed in nanoseconds.
constexpr uint64_t kDurationMsMax = INT64_MAX / env::kMillisecond;

/// The callers compare the path with the one that they would write.
std::vector<std::string> fields_of(std::string_view path, size_t count) {
  std::vector<std::string> fields = absl::StrSplit(std::string(path), '_');
  fields.resize(count + 1);
  fields.erase(fields.begin());
  return fields;
}

}  // namespace

std::string KeepFile::path() const {
  return absl::StrCat(kRetentionDirectory, "/keep_", absl::Dec(sequence, absl::kZeroPad10), "_",
                      keep_ms);
}

std::optional<KeepFile> KeepFile::parse(std::string_view path) {
  const std::vector<std::string> fields = fields_of(path, 2);
  KeepFile file;
  const bool is_valid = absl::SimpleAtoi(fields[0], &file.sequence) &&
                        absl::SimpleAtoi(fields[1], &file.keep_ms) && file.keep_ms > 0 &&
                        file.keep_ms <= kDurationMsMax && file.path() == path;
  return is_valid ? std::optional(file) : std::nullopt;
}

std::string AgesFile::path() const {
  return absl::StrCat(kRetentionDirectory, "/ages_", absl::Dec(sequence, absl::kZeroPad10), "_",
                      absl::Hex(nonce, absl::kZeroPad16));
}

std::optional<AgesFile> AgesFile::parse(std::string_view path) {
  const std::vector<std::string> fields = fields_of(path, 2);
  AgesFile file;
  const bool is_valid = absl::SimpleAtoi(fields[0], &file.sequence) &&
                        absl::SimpleHexAtoi(fields[1], &file.nonce) && file.path() == path;
  return is_valid ? std::optional(file) : std::nullopt;
}

std::string HoldFile::path() const {
  return absl::StrCat(kRetentionDirectory, "/hold_", segment.text(), "_", written_ms, "_",
                      absl::Hex(nonce, absl::kZeroPad8));
}

std::optional<HoldFile> HoldFile::parse(std::string_view path) {
  const std::vector<std::string> fields = fields_of(path, 3);
  HoldFile file{RunId::parse(fields[0]).value_or(RunId())};
  const bool is_valid = absl::SimpleAtoi(fields[1], &file.written_ms) &&
                        file.written_ms <= kDurationMsMax &&
                        absl::SimpleHexAtoi(fields[2], &file.nonce) && file.path() == path;
  return is_valid ? std::optional(file) : std::nullopt;
}

std::string encode_ages(const Ages& ages) {
  std::string bytes = preamble(kAgesMagic);
  size_t count = 0;
  for (const auto& [path, age_ms] : ages) {
    if (path.size() > kAgedPathBytesMax) continue;
    if (++count > kAgesMax) break;
    bytes += encode_fields(path, age_ms);
  }
  return bytes;
}

Result<Ages> decode_ages(std::string_view bytes) {
  MR_RETURN_IF_ERROR(check_preamble(bytes, kAgesMagic));
  ByteReader in(bytes.substr(kPreambleBytes));
  Ages ages;
  while (!in.failed() && in.remaining() > 0) {
    std::string path(in.sized());
    const auto age_ms = in.number<uint64_t>();
    if (age_ms > kDurationMsMax / 2 || path.size() > kAgedPathBytesMax || ages.size() == kAgesMax ||
        (!ages.empty() && ages.rbegin()->first >= path)) {
      in.fail();
    }
    ages.emplace(std::move(path), age_ms);
  }
  if (in.complete()) return ages;
  return Status(StatusCode::kCorruption, "it is malformed");
}

Result<RetentionFiles> RetentionFiles::list(storage::Storage& storage) {
  const Result<storage::Listing> listing = storage.list(kRetentionDirectory);
  if (!listing) return listing.status();
  RetentionFiles files;
  for (const std::string& name : listing->files) {
    const std::string path = absl::StrCat(kRetentionDirectory, "/", name);
    if (const auto keep = KeepFile::parse(path)) files.keeps.push_back(*keep);
    if (const auto ages = AgesFile::parse(path)) files.ages.push_back(*ages);
    if (const auto hold = HoldFile::parse(path)) files.holds.push_back(*hold);
  }
  for (const std::string& name : listing->leftovers) {
    files.leftovers.push_back(absl::StrCat(kRetentionDirectory, "/", name));
  }
  std::ranges::sort(files.keeps);
  std::ranges::sort(files.ages);
  std::ranges::sort(files.holds);
  return files;
}

uint64_t RetentionFiles::recorded_keep_ms(const Catalog& catalog) const {
  if (!keeps.empty()) return keeps.back().keep_ms;
  uint64_t keep_ms = 0;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.start && segment.start->keep_ms > 0) keep_ms = segment.start->keep_ms;
  }
  return std::min(keep_ms, kDurationMsMax);
}

Status RetentionFiles::record_keep(storage::Storage& storage, uint64_t keep_ms) const {
  const KeepFile file{keeps.empty() ? 1 : keeps.back().sequence + 1, keep_ms};
  return storage::write_small(storage, file.path(), "");
}

Result<Ages> RetentionFiles::read_ages(storage::Storage& storage) const {
  if (ages.empty()) return Status(StatusCode::kNotFound, "no ages are recorded");
  const std::string path = ages.back().path();
  const Result<std::string> bytes = storage::read_small(storage, path, kSmallFileBytesMax);
  if (!bytes) return bytes.status();
  Result<Ages> decoded = decode_ages(*bytes);
  if (decoded) return decoded;
  return Status(decoded.status().code(),
                storage.describe(path) + ": " + decoded.status().message());
}

RunId with_holds(const Catalog& catalog, RunId oldest_segment, const std::vector<HoldFile>& holds) {
  for (const HoldFile& hold : holds) {
    if (!catalog.segments().contains(hold.segment)) continue;
    oldest_segment = std::min(oldest_segment, hold.segment);
  }
  return oldest_segment;
}

Status check_no_new_hold(storage::Storage& storage, const RunId& oldest_segment,
                         const std::vector<HoldFile>& known) {
  const Result<RetentionFiles> files = RetentionFiles::list(storage);
  if (!files) return files.status();
  for (const HoldFile& hold : files->holds) {
    if (hold.segment >= oldest_segment || std::ranges::binary_search(known, hold)) continue;
    return {StatusCode::kConflict, "a restore has begun that needs the old files"};
  }
  return Status::ok();
}

std::string keep_text(uint64_t keep_ms) {
  constexpr std::array<std::pair<uint64_t, const char*>, 4> kUnits = {
      {{kDayMs, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1'000, "s"}}};
  for (const auto& [unit_ms, name] : kUnits) {
    if (keep_ms % unit_ms == 0) return absl::StrCat(keep_ms / unit_ms, name);
  }
  return absl::StrCat(keep_ms, "ms");
}

}  // namespace multiraft::agent
