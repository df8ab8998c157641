#include "backup/agent/typed_moment.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/agent/layout.h"
#include "backup/agent/times.h"
#include "base/typed_duration.h"

namespace multiraft::agent {
namespace {

using Words = std::vector<std::string>;

constexpr size_t kMomentBytesMax = 4'096;
constexpr std::array<const char*, 12> kMonthNames = {"JAN", "FEB", "MAR", "APR", "MAY", "JUN",
                                                     "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"};
constexpr std::array<const char*, 7> kWeekdayNames = {"MON", "TUE", "WED", "THU",
                                                      "FRI", "SAT", "SUN"};
constexpr std::pair<std::string_view, const char*> kUnitWords[] = {
    {"ms", "ms"},     {"s", "s"},   {"sec", "s"},  {"secs", "s"},  {"second", "s"},
    {"seconds", "s"}, {"m", "m"},   {"min", "m"},  {"mins", "m"},  {"minute", "m"},
    {"minutes", "m"}, {"h", "h"},   {"hour", "h"}, {"hours", "h"}, {"d", "d"},
    {"day", "d"},     {"days", "d"}};

bool is_all_digits(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

bool is_all_letters(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= 'A' && c <= 'Z'; });
}

bool is_zone_offset(std::string_view word) {
  return word.starts_with('+') || word.starts_with('-');
}

/// "1h30m" or "1 hour 30 minutes". Each number needs a unit, and "M" is not one, because other
/// tools take it for months.
std::optional<uint64_t> spelled_duration_ms(std::string text) {
  constexpr const char* kNumberBytes = "0123456789.";
  std::string plain;
  for (absl::StripAsciiWhitespace(&text); !text.empty();) {
    const size_t unit_at = std::min(text.find_first_not_of(kNumberBytes), text.size());
    const size_t next_at = std::min(text.find_first_of(kNumberBytes, unit_at), text.size());
    std::string word = text.substr(unit_at, next_at - unit_at);
    absl::StripAsciiWhitespace(&word);
    const auto* const unit = std::ranges::find_if(
        kUnitWords, [&](const auto& spelling) { return spelling.first == word; });
    if (unit == std::end(kUnitWords)) return std::nullopt;
    plain += text.substr(0, unit_at) + unit->second;
    text.erase(0, next_at);
  }
  const Result<int64_t> duration_ns = typed_duration(plain);
  if (!duration_ns) return std::nullopt;
  return static_cast<uint64_t>(*duration_ns / env::kMillisecond);
}

std::optional<uint64_t> relative_ms(const std::string& text) {
  if (text == "now") return 0;
  if (text.ends_with("ago")) return spelled_duration_ms(text.substr(0, text.size() - 3));
  if (text.starts_with("now-")) return spelled_duration_ms(text.substr(4));
  return text.starts_with('-') ? spelled_duration_ms(text.substr(1)) : std::nullopt;
}

/// From 2001 to 2286, the number of digits tells seconds from milli-, micro- and nanoseconds. A
/// date without separators, such as 20310131 or 20310131120000, has none of these lengths.
std::optional<uint64_t> unix_time_ms(std::string text) {
  constexpr size_t kSecondsDigits = 10;
  constexpr size_t kMillisecondsDigits = 13;
  constexpr size_t kNanosecondsDigits = 19;
  if (text.starts_with('@')) text.erase(0, 1);
  if (text.find('.') == kSecondsDigits) {
    text.erase(kSecondsDigits, 1);
  } else if (text.size() < kSecondsDigits || (text.size() - kSecondsDigits) % 3 != 0) {
    return std::nullopt;
  }
  if (!is_all_digits(text) || text.size() > kNanosecondsDigits) return std::nullopt;
  text.resize(kMillisecondsDigits, '0');
  uint64_t time_ms = 0;
  return absl::SimpleAtoi(text, &time_ms) ? std::optional(time_ms) : std::nullopt;
}

/// Of a path, the last name that has a time counts.
std::optional<uint64_t> file_name_ms(const std::string& path) {
  Words names = absl::StrSplit(path, '/');
  std::ranges::reverse(names);
  for (std::string& name : names) {
    if (const std::optional<Point> point = Point::parse({}, name)) return point->time_ms;
    if (const std::optional<RunId> id = RunId::parse(name)) return id->time_ms;
    if (name.ends_with('Z') && name.find('.') == std::string::npos) {
      name.insert(name.size() - 1, ".000");
    }
    if (const std::optional<uint64_t> time_ms = parse_compact_time(name)) return time_ms;
  }
  return std::nullopt;
}

/// A time as a calendar and a clock show it.
struct CivilText {
  std::string time;  ///< In a form that typed_time() reads, once it has a zone.
  std::string zone;  ///< Empty if `time` has one, or if the user gave none.
};

/// "2031-01-31 13:00:00 CET", or Go's "2031-01-31 13:00:00.5 +0100 CET m=+0.01".
CivilText numeric_date(Words words) {
  if (words.back().starts_with("M=")) words.pop_back();
  if (words.size() == 4 && is_zone_offset(words[2])) words.pop_back();
  CivilText civil;
  if (words.size() > 1 && is_all_letters(words.back())) {
    civil.zone = words.back();
    words.pop_back();
  }
  civil.time = absl::StrJoin(words, " ");
  return civil;
}

/// "Fri Jan 31 01:00:00 PM CET 2031". The order of these words depends on the locale.
std::optional<CivilText> date_with_month_name(const Words& words) {
  std::string weekday, day, month, year, clock, half, zone;
  for (std::string word : words) {
    if (word.ends_with(',')) word.pop_back();
    if (word.empty()) return std::nullopt;
    std::string* part = &zone;
    if (const auto* const name = std::ranges::find(kMonthNames, word); name != kMonthNames.end()) {
      part = &month;
      word = absl::StrFormat("%02d", name - kMonthNames.begin() + 1);
    } else if (std::ranges::count(kWeekdayNames, word) > 0) {
      part = &weekday;
    } else if (word == "AM" || word == "PM") {
      part = &half;
    } else if (is_all_digits(word)) {
      part = word.size() == 4 ? &year : &day;
    } else if (!is_zone_offset(word) && word.find(':') != std::string::npos) {
      part = &clock;
    }
    if (!part->empty()) return std::nullopt;
    *part = std::move(word);
  }
  int hour = 0;
  const size_t colon = clock.find(':');
  if (clock.empty() || !absl::SimpleAtoi(clock.substr(0, colon), &hour)) return std::nullopt;
  if (!half.empty()) {
    if (hour < 1 || hour > 12) return std::nullopt;
    hour = hour % 12 + (half == "PM" ? 12 : 0);
  }
  return CivilText{absl::StrFormat("%s-%s-%s%sT%02d%s", year, month, day.size() == 1 ? "0" : "",
                                   day, hour, clock.substr(colon)),
                   zone};
}

/// `shown_ms` is the time on the clock, read as if it were UTC. When summer time ends, a clock
/// shows the same hour twice, and the abbreviation tells the two apart.
std::optional<uint64_t> in_local_zone(uint64_t shown_ms, const std::string& abbreviation,
                                      const absl::TimeZone& zone) {
  const absl::CivilSecond shown = absl::ToCivilSecond(
      absl::FromUnixMillis(static_cast<int64_t>(shown_ms)), absl::UTCTimeZone());
  const absl::TimeZone::TimeInfo readings = zone.At(shown);
  std::optional<absl::Time> found;
  for (const absl::Time reading : {readings.pre, readings.post}) {
    const absl::TimeZone::CivilInfo local = zone.At(reading);
    if (local.cs != shown || !absl::EqualsIgnoreCase(local.zone_abbr, abbreviation)) continue;
    if (found && *found != reading) return std::nullopt;
    found = reading;
  }
  if (!found) return std::nullopt;
  const absl::Time time = *found + absl::Milliseconds(static_cast<int64_t>(shown_ms % 1'000));
  const Result<uint64_t> time_ms = typed_time(absl::FormatTime(time, absl::UTCTimeZone()));
  return time_ms ? std::optional(*time_ms) : std::nullopt;
}

}  // namespace

uint64_t Moment::resolve(uint64_t now_ms) const {
  return form == Form::kRelative ? now_ms - std::min(now_ms, ms) : ms;
}

Result<Moment> typed_moment(std::string_view text, const absl::TimeZone& local_zone) {
  std::string plain(text);
  absl::StripAsciiWhitespace(&plain);
  const auto refuse = [&](const std::string& why) {
    return Status(StatusCode::kInvalidArgument, absl::StrCat("\"", plain, "\" ", why));
  };
  const auto unknown = [&] {
    return refuse("is not a time such as 2031-01-31T12:00:00Z or '10 minutes ago'");
  };
  if (plain.empty() || plain.size() > kMomentBytesMax) return unknown();
  if (const auto ms = typed_time(plain)) return Moment{Moment::Form::kAbsolute, *ms};
  if (const auto ms = relative_ms(plain)) return Moment{Moment::Form::kRelative, *ms};
  if (const auto ms = unix_time_ms(plain)) return Moment{Moment::Form::kAbsolute, *ms};
  if (const auto ms = file_name_ms(plain)) return Moment{Moment::Form::kFileName, *ms};
  if (spelled_duration_ms(plain)) {
    return refuse("is a duration, not a time: write '" + plain +
                  " ago' to count back from now. The unit m means minutes");
  }

  const Words words = absl::StrSplit(absl::AsciiStrToUpper(plain), ' ', absl::SkipEmpty());
  const bool is_numeric = plain.find('-') == 4;
  const std::optional<CivilText> civil =
      is_numeric ? numeric_date(words) : date_with_month_name(words);
  if (!civil) return unknown();
  const std::string zone = civil->zone == "GMT" ? "UTC" : civil->zone;
  if (const auto ms = typed_time(civil->time + zone)) return Moment{Moment::Form::kAbsolute, *ms};
  const Result<uint64_t> shown_ms = typed_time(civil->time + "Z");
  if (!shown_ms) return unknown();
  if (zone.empty())
    return refuse("has no time zone: append Z for UTC, or an offset such as +02:00");
  if (const auto ms = in_local_zone(*shown_ms, zone, local_zone)) {
    return Moment{Moment::Form::kAbsolute, *ms};
  }
  return refuse("has the time zone " + zone +
                ", which can mean several offsets, and is not this machine's zone at that time: "
                "replace it with an offset such as +02:00");
}

}  // namespace multiraft::agent
