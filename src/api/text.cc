#include "api/text.h"

#include <charconv>
#include <chrono>
#include <cstdio>

#include "base/typed_duration.h"
#include "responses/bytes_text.h"

namespace multiraft::api {

void append_bytes(std::string& out, std::string_view name, std::string_view bytes) {
  const responses::BytesText text(bytes);
  text.open_field(out, name);
  text.append_to(out);
  out += '"';
}

void append_number(std::string& out, std::string_view name, uint64_t number) {
  constexpr size_t kDigitsMax = 20;
  char rest[3 + kDigitsMax + 1] = {'"', ':', '"'};
  char* end = std::to_chars(rest + 3, rest + 3 + kDigitsMax, number).ptr;
  *end++ = '"';
  (out += '"').append(name).append(rest, static_cast<size_t>(end - rest));
}

std::string quoted_name(std::string_view name) {
  std::string out = "\"";
  for (const char c : name.substr(0, 40)) out += c >= ' ' && c < 0x7f && c != '"' ? c : '?';
  return out + "\"";
}

std::string time_text(uint64_t unix_ms) {
  namespace chrono = std::chrono;
  const chrono::sys_time<chrono::milliseconds> moment{
      chrono::milliseconds(static_cast<int64_t>(unix_ms))};
  const auto midnight = chrono::floor<chrono::days>(moment);
  const chrono::year_month_day date(midnight);
  const chrono::hh_mm_ss clock(moment - midnight);
  char text[64];
  const int n = std::snprintf(
      text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ", static_cast<int>(date.year()),
      static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
      static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
      static_cast<int>(clock.seconds().count()), static_cast<int>(clock.subseconds().count()));
  return {text, static_cast<size_t>(n)};
}

std::optional<uint64_t> parse_time(std::string_view text) {
  namespace chrono = std::chrono;
  if (text.size() != std::string_view("1970-01-01T00:00:00.000Z").size()) return std::nullopt;
  const auto field = [text](size_t at, size_t digits) {
    uint64_t number = 0;
    return parse_number(text.substr(at, digits), number) ? static_cast<unsigned>(number) : 0U;
  };
  const chrono::year_month_day date(chrono::year(static_cast<int>(field(0, 4))),
                                    chrono::month(field(5, 2)), chrono::day(field(8, 2)));
  if (!date.ok() || date.year() < chrono::year(1970)) return std::nullopt;
  const chrono::milliseconds moment = chrono::sys_days(date).time_since_epoch() +
                                      chrono::hours(field(11, 2)) + chrono::minutes(field(14, 2)) +
                                      chrono::seconds(field(17, 2)) +
                                      chrono::milliseconds(field(20, 3));
  const auto unix_ms = static_cast<uint64_t>(moment.count());
  // This also checks the separators and the time of day.
  return time_text(unix_ms) == text ? std::optional(unix_ms) : std::nullopt;
}

std::optional<int64_t> parse_duration(std::string_view text) {
  const Result<int64_t> ns = typed_duration(text);
  return ns ? std::optional(*ns) : std::nullopt;
}

bool parse_number(std::string_view text, uint64_t& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace multiraft::api
