#include "backup/agent/times.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include <algorithm>

namespace multiraft::agent {
namespace {

constexpr int64_t kYear10000Ms = 253'402'300'800'000;
constexpr const char* kCompactFormat = "%Y%m%dT%H%M%E3SZ";

std::optional<uint64_t> parse_as(const char* format, const std::string& text) {
  absl::Time time;
  std::string error;
  if (!absl::ParseTime(format, text, &time, &error)) return std::nullopt;
  const int64_t time_ms = absl::ToUnixMillis(time);
  if (time_ms < 0 || time_ms >= kYear10000Ms) return std::nullopt;
  return static_cast<uint64_t>(time_ms);
}

std::string format_as(const char* format, uint64_t time_ms) {
  return absl::FormatTime(format, absl::FromUnixMillis(static_cast<int64_t>(time_ms)),
                          absl::UTCTimeZone());
}

}  // namespace

uint64_t wall_ms(env::Clock& clock) {
  return static_cast<uint64_t>(std::max<int64_t>(clock.wall_ns(), 0) / env::kMillisecond);
}

std::string time_text(uint64_t time_ms) { return format_as("%Y-%m-%dT%H:%M:%E3SZ", time_ms); }

Result<uint64_t> typed_time(std::string_view text) {
  constexpr size_t kDateBytes = 10;
  std::string plain(text);
  absl::StripAsciiWhitespace(&plain);
  absl::AsciiStrToUpper(&plain);
  if (plain.size() > kDateBytes && plain[kDateBytes] == ' ') plain[kDateBytes] = 'T';
  if (plain.ends_with("UTC")) plain.replace(plain.size() - 3, 3, "Z");
  std::erase(plain, ' ');
  std::ranges::replace(plain, ',', '.');  // `date -Ins` prints a decimal comma.
  for (const char* format : {"%E4Y-%m-%dT%H:%M:%E*S%Ez", "%E4Y-%m-%dT%H:%M%Ez"}) {
    if (const std::optional<uint64_t> time_ms = parse_as(format, plain)) return *time_ms;
  }
  const bool lacks_zone =
      parse_as("%E4Y-%m-%dT%H:%M:%E*S", plain) || parse_as("%E4Y-%m-%dT%H:%M", plain);
  return Status(
      StatusCode::kInvalidArgument,
      "\"" + std::string(text) +
          (lacks_zone ? "\" has no time zone: append Z for UTC, or an offset such as +02:00"
                      : "\" is not a time such as 2031-01-31T12:00:00Z"));
}

std::string rough_duration(uint64_t duration_ms) {
  const uint64_t seconds = duration_ms / 1'000;
  if (seconds < 120) return absl::StrCat(seconds, " s");
  if (seconds / 60 < 120) return absl::StrCat(seconds / 60, " min");
  if (seconds / 3'600 < 48) return absl::StrCat(seconds / 3'600, " h");
  return absl::StrCat(seconds / 86'400, " days");
}

std::string compact_time(uint64_t time_ms) { return format_as(kCompactFormat, time_ms); }

std::optional<uint64_t> parse_compact_time(std::string_view text) {
  const std::optional<uint64_t> time_ms = parse_as("%E4Y%m%dT%H%M%E*SZ", std::string(text));
  return time_ms && compact_time(*time_ms) == text ? time_ms : std::nullopt;
}

}  // namespace multiraft::agent
