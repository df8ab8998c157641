#include "backup/agent/layout.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <vector>

#include "backup/agent/times.h"

namespace multiraft::agent {

template <class Io, MaybeConst<SegmentStart> T>
void fields(Io& io, T& start) {
  io(start.cluster, start.id, start.position, start.previous, start.base, start.every_ms,
     start.keep_ms);
  io.require(start.previous || start.base);
  io.require(!start.previous || start.previous->segment.time_ms <= start.previous->time_ms);
}

template <class Io, MaybeConst<Lineage> T>
void fields(Io& io, T& lineage) {
  io(lineage.epoch, lineage.history, lineage.location_id, lineage.follows, lineage.rivals);
  io.require(backup::is_epoch(lineage.epoch) && backup::is_epoch(lineage.history));
  io.require(lineage.rivals.size() <= Lineage::kRivalsMax);
}

namespace {

constexpr std::string_view kIdentityMagic = "MRMTCONT";
constexpr std::string_view kStartMagic = "MRMTSEGM";
constexpr uint32_t kVersionWithId = 2;
constexpr uint32_t kVersionWithSequences = 2;
constexpr uint32_t kVersionWithEpoch = 3;

std::string change_file_name(const Point& point) {
  return absl::StrCat(absl::Dec(point.number, absl::kZeroPad10), "-", compact_time(point.time_ms));
}

Status malformed_file() { return {StatusCode::kCorruption, "it is malformed"}; }

}  // namespace

std::string RunId::text() const {
  const std::string label =
      absl::StrCat(compact_time(time_ms), "-", absl::Hex(nonce, absl::kZeroPad8));
  return sequence == 0 ? label : absl::StrCat(absl::Dec(sequence, absl::kZeroPad10), "-", label);
}

std::optional<RunId> RunId::parse(std::string_view text) {
  std::vector<std::string> parts = absl::StrSplit(std::string(text), '-');
  if (parts.size() == 2) parts.insert(parts.begin(), "0");
  if (parts.size() != 3) return std::nullopt;
  RunId id{parse_compact_time(parts[1]).value_or(0)};
  // The limit leaves room for all later numbers, whatever a stray directory is called.
  const bool is_valid = absl::SimpleAtoi(parts[0], &id.sequence) && id.sequence <= INT64_MAX &&
                        absl::SimpleHexAtoi(parts[2], &id.nonce) && id.text() == text;
  return is_valid ? std::optional(id) : std::nullopt;
}

std::string Point::path() const {
  return segment_directory(segment) + "/" + (number == 0 ? kStartFile : change_file_name(*this));
}

std::optional<Point> Point::parse(const RunId& segment, std::string_view file_name) {
  const size_t dash = file_name.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  Point point{segment, 0, parse_compact_time(file_name.substr(dash + 1)).value_or(0)};
  if (!absl::SimpleAtoi(std::string(file_name.substr(0, dash)), &point.number)) return std::nullopt;
  const bool is_valid = point.number > 0 && change_file_name(point) == file_name;
  return is_valid ? std::optional(point) : std::nullopt;
}

std::string segment_directory(const RunId& segment) {
  return kChangesDirectory + "/" + segment.text();
}
std::string base_directory(const RunId& base) { return kBasesDirectory + "/" + base.text(); }
std::string groups_directory(const RunId& groups) { return kGroupsDirectory + "/" + groups.text(); }

std::string preamble(std::string_view magic, uint32_t version) {
  return std::string(magic) + encode_fields(version);
}

Status check_preamble(std::string_view bytes, std::string_view magic) {
  if (bytes.size() < kPreambleBytes || !bytes.starts_with(magic)) {
    return {StatusCode::kCorruption, "it is not the kind of file that its name says"};
  }
  if (bytes.starts_with(preamble(magic))) return Status::ok();
  return {StatusCode::kUnsupported,
          "a newer version of multiraft has written it, so use a newer multiraftctl"};
}

/// A location in the first epoch keeps its file, so that no upgrade has to replace it.
std::string encode(const Identity& identity) {
  const std::string common = encode_fields(identity.cluster, identity.name);
  if (identity.id.empty()) return preamble(kIdentityMagic) + common;
  if (identity.epoch == backup::kFirstEpoch) {
    return preamble(kIdentityMagic, kVersionWithId) + common + encode_fields(identity.id);
  }
  return preamble(kIdentityMagic, kVersionWithEpoch) + common +
         encode_fields(identity.id, identity.epoch);
}

std::string encode(const SegmentStart& start) {
  if (start.id.sequence == 0) return preamble(kStartMagic) + encode_fields(start);
  const std::string common =
      encode_fields(start, start.id.sequence, start.previous.value_or(Point()).segment.sequence,
                    start.base.value_or(RunId()).sequence);
  if (!start.lineage) return preamble(kStartMagic, kVersionWithSequences) + common;
  return preamble(kStartMagic, kVersionWithEpoch) + common + encode_fields(*start.lineage);
}

Result<Identity> decode_identity(std::string_view bytes) {
  const bool has_epoch = bytes.starts_with(preamble(kIdentityMagic, kVersionWithEpoch));
  const bool has_id = has_epoch || bytes.starts_with(preamble(kIdentityMagic, kVersionWithId));
  if (!has_id) MR_RETURN_IF_ERROR(check_preamble(bytes, kIdentityMagic));
  ByteReader in(bytes.substr(kPreambleBytes));
  FieldDecoder read(in);
  Identity identity;
  read(identity.cluster, identity.name);
  if (has_id) read(identity.id);
  if (has_epoch) read(identity.epoch);
  read.require(!identity.name.empty() && has_id != identity.id.empty());
  read.require(backup::is_epoch(identity.epoch));
  read.require(has_epoch != (identity.epoch == backup::kFirstEpoch));
  if (!in.complete()) return malformed_file();
  return identity;
}

Result<SegmentStart> decode_start(std::string_view bytes) {
  const bool has_lineage = bytes.starts_with(preamble(kStartMagic, kVersionWithEpoch));
  const bool has_sequences =
      has_lineage || bytes.starts_with(preamble(kStartMagic, kVersionWithSequences));
  if (!has_sequences) MR_RETURN_IF_ERROR(check_preamble(bytes, kStartMagic));
  ByteReader in(bytes.substr(kPreambleBytes));
  FieldDecoder read(in);
  SegmentStart start;
  uint64_t own = 0;
  uint64_t of_previous = 0;
  uint64_t of_base = 0;
  read(start);
  if (has_sequences) read(own, of_previous, of_base);
  if (has_lineage) read(start.lineage.emplace());
  if (!in.complete() || (!start.previous && of_previous > 0) || (!start.base && of_base > 0)) {
    return malformed_file();
  }
  start.id.sequence = own;
  if (start.previous) start.previous->segment.sequence = of_previous;
  if (start.base) start.base->sequence = of_base;
  // Because the links lead only to earlier segments, they cannot form a cycle.
  const bool leads_back = has_sequences
                              ? of_previous < own
                              : !start.previous || start.previous->time_ms < start.id.time_ms;
  if (!leads_back) return malformed_file();
  return start;
}

}  // namespace multiraft::agent
