#include "service/txn/lock_lines.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "base/span.h"

namespace multiraft::service {
namespace {

using LineKind = LockLines::Request::Kind;

/// Requests yield only to the spans that have waited longest, so that each key costs little.
constexpr size_t kYieldedSpansMax = 16;

bool is_passing(const LockLines::Request& request) { return request.kind == LineKind::kPassing; }

bool is_conflict(bool is_one_passing, kv::LockMode one, bool is_other_passing, kv::LockMode other) {
  is_one_passing |= one == kv::LockMode::kPassing;
  is_other_passing |= other == kv::LockMode::kPassing;
  return !kv::are_compatible(one, other) && !(is_one_passing && is_other_passing);
}

bool is_covered(const kv::Claim& claim, std::span<const kv::Claim> held) {
  const auto above = std::ranges::upper_bound(held, claim.start, {}, &kv::Claim::start);
  if (above == held.begin()) return false;
  const kv::Claim& other = *std::prev(above);
  return (other.mode == claim.mode || other.mode == kv::LockMode::kWrite ||
          other.mode == kv::LockMode::kPassing) &&
         claim.behind() <= other.behind();
}

}  // namespace

bool LockLines::advance(Request& request, const kv::TxnTable& locks,
                        std::span<const kv::Claim> inherited) {
  if (request.is_behind_span_) {
    // Those that have yielded do not need this key, and must not take it one after the other.
    const auto is_span = [](const Waiter& other) { return !other.request->passed_.empty(); };
    const bool has_span = std::ranges::any_of(request.joined_.back()->second, is_span);
    if (!has_span || !request.yields_to_spans) leave_last_line(request);
  }
  for (;;) {
    if (!request.holds_joined_) {
      if (!is_turn(request, locks)) return false;
      request.holds_joined_ = true;
      std::erase(within_spans_, &request);
    }
    if (!std::exchange(request.is_behind_span_, false) && request.begun_claims_ > 0) {
      const kv::Claim& span = request.claims[request.begun_claims_ - 1];
      if (auto next = span.is_span() ? pass_free_keys(request, span, locks) : std::nullopt) {
        join_line(request, std::move(*next), span.mode, is_covered(span, inherited));
        hold_span(request, span, request.joined_.back()->first);
        within_spans_.push_back(&request);
        continue;
      }
    }
    if (request.begun_claims_ == request.claims.size()) return true;
    const kv::Claim& claim = request.claims[request.begun_claims_];
    const bool goes_first = is_covered(claim, inherited);
    const std::string* const behind_span =
        request.yields_to_spans && !goes_first ? span_ahead(request, locks) : nullptr;
    request.is_behind_span_ = behind_span != nullptr;
    if (behind_span == nullptr) ++request.begun_claims_;
    join_line(request, behind_span != nullptr ? *behind_span : std::string(claim.start), claim.mode,
              goes_first);
  }
}

void LockLines::join_line(Request& request, std::string key, kv::LockMode mode, bool goes_first) {
  const Lines::iterator joined = lines_.try_emplace(std::move(key)).first;
  auto& line = joined->second;
  const auto waits = [&](const Waiter& other) {
    return !other.request->holds_joined_ && other.request->joined_.back() == joined;
  };
  const auto is_waiting_reservation = [&](const Waiter& other) {
    return other.request->kind == LineKind::kReservation && waits(other);
  };
  const auto first_reservation = std::ranges::find_if(line, is_waiting_reservation);
  const auto stays_ahead = [&](const Waiter& other) {
    if (!waits(other)) return true;
    // A reservation has the age of all its runs, so each new one could pass a reader or a write.
    if (request.kind == LineKind::kReservation && !is_waiting_reservation(other)) return true;
    const bool is_passed = request.kind != LineKind::kReservation &&
                           is_waiting_reservation(other) && &other != &*first_reservation;
    return other.request->asked <= request.asked && !is_passed;
  };
  if (goes_first) MR_COVERAGE("service: a commit takes the place of its reservation");
  line.insert(
      goes_first ? line.begin() : std::find_if(line.rbegin(), line.rend(), stays_ahead).base(),
      {&request, mode});
  request.joined_.push_back(joined);
  request.holds_joined_ = false;
}

bool LockLines::is_turn(const Request& request, const kv::TxnTable& locks) const {
  const auto& [key, line] = *request.joined_.back();
  const kv::LockMode mode =
      request.claims[request.begun_claims_ - (request.is_behind_span_ ? 0 : 1)].mode;
  for (auto other = line.begin(); other->request != &request; ++other) {
    if (is_conflict(is_passing(request), mode, is_passing(*other->request), other->mode)) {
      return false;
    }
  }
  for (const bool passes : {false, true}) {
    for (const kv::LockMode held : {kv::LockMode::kRead, kv::LockMode::kWrite}) {
      if (is_conflict(is_passing(request), mode, passes, held) &&
          passed_[passes][held == kv::LockMode::kWrite].contains(key)) {
        return false;
      }
    }
  }
  return !locks.is_locked({key, {}, mode});
}

/// Requests for ever higher keys, as in a queue of jobs, could stay ahead of a span for ever. So a
/// request for a key that a span has yet to reach first takes the key at which that span waits. It
/// must hold only lower keys for that, or it would break the ascending order.
const std::string* LockLines::span_ahead(const Request& request, const kv::TxnTable& locks) const {
  const kv::Claim& claim = request.claims[request.begun_claims_];
  for (size_t i = 0; i < std::min(within_spans_.size(), kYieldedSpansMax); ++i) {
    const Request& other = *within_spans_[i];
    const kv::Claim& span = other.claims[other.begun_claims_ - 1];
    const std::string& awaited = other.joined_.back()->first;
    if (claim.start <= awaited || claim.start >= span.span_end ||
        !is_conflict(is_passing(request), claim.mode, is_passing(other), span.mode) ||
        (!request.joined_.empty() && request.joined_.back()->first >= span.start)) {
      continue;
    }
    const bool holds_higher = request.id && !(locks.locks_of(*request.id, span.start, {}).empty() &&
                                              locks.spans_of(*request.id, {}, {}).empty());
    if (!holds_higher) return &awaited;
  }
  return nullptr;
}

/// Each part that another request has passed begins with a line, so this stops before it.
std::optional<std::string> LockLines::pass_free_keys(Request& request, const kv::Claim& span,
                                                     const kv::TxnTable& locks) {
  if (!request.passed_.empty() && request.passed_.back().span_end == span.span_end)
    return std::nullopt;
  const std::string from = key_after(request.joined_.back()->first);
  std::optional<std::string> next = locks.first_lock(from, span.span_end, span.mode);
  const auto line = lines_.lower_bound(from);
  if (line != lines_.end() && line->first < (next ? std::string_view(*next) : span.span_end)) {
    next = line->first;
  }
  if (!next) hold_span(request, span, span.span_end);
  return next;
}

void LockLines::hold_span(Request& request, const kv::Claim& span, std::string_view end) {
  if (request.passed_.empty() || request.passed_.back().start != span.start) {
    request.passed_.push_back({span.start, span.start, span.mode});
  }
  kv::Claim& held = request.passed_.back();
  passed_[is_passing(request)][span.mode == kv::LockMode::kWrite].add(held.span_end, end);
  held.span_end = end;
}

bool LockLines::is_awaited(const kv::Claim& claim) const {
  const auto end = lines_.lower_bound(claim.behind());
  for (auto line = lines_.lower_bound(claim.start); line != end; ++line) {
    for (const Waiter& other : line->second) {
      if (other.request->awaited() == &line->first && !kv::are_compatible(claim.mode, other.mode)) {
        return true;
      }
    }
  }
  return false;
}

void LockLines::leave(Request& request) {
  for (const kv::Claim& held : request.passed_) {
    passed_[is_passing(request)][held.mode == kv::LockMode::kWrite].remove(held.start,
                                                                           held.span_end);
  }
  request.passed_.clear();
  request.begun_claims_ = 0;
  std::erase(within_spans_, &request);
  while (!request.joined_.empty()) leave_last_line(request);
}

void LockLines::leave_last_line(Request& request) {
  const Lines::iterator line = request.joined_.back();
  line->second.erase(std::ranges::find(line->second, &request, &Waiter::request));
  if (line->second.empty()) lines_.erase(line);
  request.joined_.pop_back();
  request.is_behind_span_ = false;
  request.holds_joined_ = true;
}

}  // namespace multiraft::service
