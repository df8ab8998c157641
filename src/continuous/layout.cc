#include "continuous/layout.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "continuous/times.h"

namespace multiraft::continuous {

template <class Io, MaybeConst<Identity> T>
void fields(Io& io, T& identity) {
  io(identity.cluster, identity.name);
  io.require(!identity.name.empty());
}

template <class Io, MaybeConst<SegmentStart> T>
void fields(Io& io, T& start) {
  io(start.cluster, start.id, start.position, start.previous, start.base, start.every_ms,
     start.keep_ms);
  io.require(start.previous || start.base);
  // Because times fall along the links, they cannot form a cycle.
  io.require(!start.previous || start.previous->time_ms < start.id.time_ms);
  io.require(!start.previous || start.previous->segment.time_ms <= start.previous->time_ms);
}

namespace {

constexpr std::string_view kIdentityMagic = "MRMTCONT";
constexpr std::string_view kStartMagic = "MRMTSEGM";

std::string change_file_name(const Point& point) {
  return absl::StrCat(absl::Dec(point.number, absl::kZeroPad10), "-", compact_time(point.time_ms));
}

template <class Record>
Result<Record> decode_small_file(std::string_view bytes, std::string_view magic) {
  MR_RETURN_IF_ERROR(check_preamble(bytes, magic));
  Record record;
  if (decode_fields(bytes.substr(kPreambleBytes), record)) return record;
  return Status(StatusCode::kCorruption, "it is malformed");
}

}  // namespace

std::string RunId::text() const {
  return absl::StrCat(compact_time(time_ms), "-", absl::Hex(nonce, absl::kZeroPad8));
}

std::optional<RunId> RunId::parse(std::string_view text) {
  const size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  RunId id{parse_compact_time(text.substr(0, dash)).value_or(0)};
  if (!absl::SimpleHexAtoi(std::string(text.substr(dash + 1)), &id.nonce)) return std::nullopt;
  return id.text() == text ? std::optional(id) : std::nullopt;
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

std::string encode(const Identity& identity) {
  return preamble(kIdentityMagic) + encode_fields(identity);
}

std::string encode(const SegmentStart& start) {
  return preamble(kStartMagic) + encode_fields(start);
}

Result<Identity> decode_identity(std::string_view bytes) {
  return decode_small_file<Identity>(bytes, kIdentityMagic);
}

Result<SegmentStart> decode_start(std::string_view bytes) {
  return decode_small_file<SegmentStart>(bytes, kStartMagic);
}

}  // namespace multiraft::continuous
