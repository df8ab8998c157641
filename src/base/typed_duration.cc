#include "base/typed_duration.h"

#include <algorithm>
#include <array>

namespace multiraft {
namespace {

constexpr int64_t kNsPerSecond = 1'000'000'000;
constexpr std::string_view kDecimalDigits = "0123456789";

struct DurationUnit {
  std::string_view name;
  int64_t ns;
};
constexpr std::array<DurationUnit, 7> kDurationUnits = {{{"ns", 1},
                                                         {"us", 1'000},
                                                         {"ms", 1'000'000},
                                                         {"s", kNsPerSecond},
                                                         {"m", 60 * kNsPerSecond},
                                                         {"h", 3'600 * kNsPerSecond},
                                                         {"d", 86'400 * kNsPerSecond}}};

/// Removes the first `bytes` from `text`, or all of it for npos, and returns them.
std::string_view take_front(std::string_view& text, size_t bytes) {
  const std::string_view front = text.substr(0, bytes);
  text.remove_prefix(front.size());
  return front;
}

/// Adds WHOLE.FRACTION units to `sum_ns` without floating point, so that 1.1h is whole seconds.
/// Returns false on overflow.
bool add_units(std::string_view whole, std::string_view fraction, int64_t unit_ns,
               int64_t& sum_ns) {
  int64_t whole_ns = 0;
  for (const char digit : whole) {
    if (__builtin_mul_overflow(whole_ns, 10, &whole_ns) ||
        __builtin_add_overflow(whole_ns, (digit - '0') * unit_ns, &whole_ns)) {
      return false;
    }
  }
  int64_t fraction_ns = 0;
  for (auto digit = fraction.rbegin(); digit != fraction.rend(); ++digit) {
    fraction_ns = (fraction_ns + (*digit - '0') * unit_ns) / 10;
  }
  return !__builtin_add_overflow(sum_ns, whole_ns, &sum_ns) &&
         !__builtin_add_overflow(sum_ns, fraction_ns, &sum_ns);
}

}  // namespace

Result<int64_t> typed_duration(std::string_view text) {
  const bool lacks_unit = text.find_first_not_of(kDecimalDigits) == std::string_view::npos;
  if (text.starts_with('+')) text.remove_prefix(1);
  int64_t sum_ns = 0;
  do {
    const std::string_view whole = take_front(text, text.find_first_not_of(kDecimalDigits));
    if (text.starts_with('.')) text.remove_prefix(1);
    const std::string_view fraction = take_front(text, text.find_first_not_of(kDecimalDigits));
    const std::string_view name =
        lacks_unit ? "s" : take_front(text, text.find_first_of("0123456789."));
    const auto unit = std::ranges::find(kDurationUnits, name, &DurationUnit::name);
    if ((whole.empty() && fraction.empty()) || unit == kDurationUnits.end()) {
      return Status(StatusCode::kInvalidArgument,
                    "a duration is a number with the unit ms, s, m, h or d, such as 90s, 1h30m or "
                    "7d");
    }
    if (!add_units(whole, fraction, unit->ns, sum_ns)) {
      return Status(StatusCode::kInvalidArgument, "a duration must be less than 292 years");
    }
  } while (!text.empty());
  return sum_ns;
}

Result<uint64_t> typed_seconds(std::string_view text) {
  const Result<int64_t> ns = typed_duration(text);
  if (!ns) return ns.status();
  if (*ns % kNsPerSecond == 0) return static_cast<uint64_t>(*ns / kNsPerSecond);
  return Status(StatusCode::kInvalidArgument, "this duration must be whole seconds");
}

}  // namespace multiraft
