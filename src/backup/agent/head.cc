#include "backup/agent/head.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>

#include "backup/agent/layout.h"

namespace multiraft::agent {

bool Mark::names(const RunId& segment) const {
  return sequence == segment.sequence && nonce == segment.nonce;
}

bool Head::knows(const Point& point) const {
  for (const Mark& mark : marks) {
    if (mark.names(point.segment)) return point.number <= mark.number;
  }
  return point.segment.sequence <= floor;
}

/// One cluster never adds to an older segment. That is what lets the files alone show a fork.
std::optional<Head> Head::with(const Point& point) const {
  Head next = *this;
  const auto names_it = [&](const Mark& mark) { return mark.names(point.segment); };
  if (!marks.empty() && names_it(marks.back())) {
    next.marks.back().number = std::max(marks.back().number, point.number);
    return next;
  }
  if (point.number > 0) return std::nullopt;
  if (std::ranges::any_of(marks, names_it)) return next;
  next.marks.push_back({point.segment.sequence, point.segment.nonce, 0});
  if (next.marks.size() > kMarksMax) {
    next.floor = std::max(floor, marks.front().sequence);
    next.marks.erase(next.marks.begin());
  }
  return next;
}

std::string Head::text() const {
  std::string text = absl::StrCat(absl::Hex(floor));
  for (const Mark& mark : marks) {
    absl::StrAppend(&text, ":", absl::Hex(mark.sequence), ".", absl::Hex(mark.nonce), ".",
                    absl::Hex(mark.number));
  }
  return text;
}

std::optional<Head> Head::parse(std::string_view text) {
  const std::vector<std::string> parts = absl::StrSplit(std::string(text), absl::ByAnyChar(":."));
  Head head;
  bool is_valid = parts.size() % 3 == 1 && parts.size() / 3 <= kMarksMax &&
                  absl::SimpleHexAtoi(parts[0], &head.floor);
  for (size_t i = 1; is_valid && i < parts.size(); i += 3) {
    Mark& mark = head.marks.emplace_back();
    is_valid = absl::SimpleHexAtoi(parts[i], &mark.sequence) &&
               absl::SimpleHexAtoi(parts[i + 1], &mark.nonce) &&
               absl::SimpleHexAtoi(parts[i + 2], &mark.number);
  }
  return is_valid && head.text() == text ? std::optional(head) : std::nullopt;
}

}  // namespace multiraft::agent
