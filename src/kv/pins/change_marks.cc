#include "kv/pins/change_marks.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/span.h"

namespace multiraft::kv {
namespace {

/// Every commit of the range writes them. A single span may be larger.
constexpr size_t kMarkedSpanBytesMax = 2 * limits::kKiB;
constexpr size_t kMarkedSpanFramingBytes = 2 * sizeof(uint16_t) + sizeof(uint64_t) + 1;

int group_of_distance(uint64_t distance) { return static_cast<int>(std::bit_width(distance)) / 2; }

void widen(MarkedSpan& span, const MarkedSpan& other) {
  span.start = std::min(span.start, other.start);
  if (ends_before(span.end, other.end)) span.end = other.end;
  span.revision = std::max(span.revision, other.revision);
  span.deletes |= other.deletes;
}

/// kv::Revision(UINT64_MAX) if no compact feed has any of these keys.
Revision oldest_compact_pin(const Pins& pins, std::string_view start, std::string_view end) {
  Revision oldest(UINT64_MAX);
  for (const Pin& part : pins.parts()) {
    if (part.is_compact() && part.overlaps(start, end)) oldest = std::min(oldest, part.revision);
  }
  return oldest;
}

}  // namespace

Revision ChangeMarks::etag_floor(Revision position) const {
  Revision floor = position;
  for (const LateValues& late : late_) {
    if (late.through <= position) continue;
    const uint64_t by_distance = position.value - std::min(position.value, late.distance_max);
    floor = std::min(floor, Revision(std::max(by_distance, late.lowest_etag.value - 1)));
  }
  return floor;
}

void ChangeMarks::note_late_value(Revision etag, Revision at) {
  note_change(at);
  add({at.value - etag.value, etag, at});
}

void ChangeMarks::add(const LateValues& values) {
  const int group = group_of_distance(values.distance_max);
  const auto place = std::ranges::find_if(late_, [group](const LateValues& late) {
    return group_of_distance(late.distance_max) >= group;
  });
  if (place == late_.end() || group_of_distance(place->distance_max) != group) {
    late_.insert(place, values);
    return;
  }
  place->distance_max = std::max(place->distance_max, values.distance_max);
  place->lowest_etag = std::min(place->lowest_etag, values.lowest_etag);
  place->through = std::max(place->through, values.through);
}

void ChangeMarks::note_span(MarkedSpan span) {
  note_change(span.revision);
  auto next = std::ranges::find_if(
      spans_, [&](const MarkedSpan& other) { return span_of(other).ends_after(span.start); });
  for (; next != spans_.end() && span_of(span).ends_after(next->start); next = spans_.erase(next)) {
    widen(span, *next);
  }
  spans_.insert(next, std::move(span));
  limit_spans();
}

/// Joins the oldest neighbours, because a connected consumer has probably passed both of them.
void ChangeMarks::limit_spans() {
  const size_t bytes_max = limit_of("bytes of marked spans", kMarkedSpanBytesMax);
  while (spans_.size() > 1) {
    size_t bytes = 0;
    for (const MarkedSpan& span : spans_) {
      bytes += kMarkedSpanFramingBytes + span.start.size() + span.end.size();
    }
    if (bytes <= bytes_max) return;
    MR_COVERAGE("kv: marked spans are joined");
    const auto newer_of = [this](size_t left) {
      return std::max(spans_[left].revision, spans_[left + 1].revision);
    };
    size_t oldest = 0;
    for (size_t left = 1; left + 1 < spans_.size(); ++left) {
      if (newer_of(left) < newer_of(oldest)) oldest = left;
    }
    widen(spans_[oldest], spans_[oldest + 1]);
    spans_.erase(spans_.begin() + static_cast<ptrdiff_t>(oldest + 1));
  }
}

void ChangeMarks::release(const Pins& pins) {
  if (empty()) return;
  if (!pins.tracks({}, {})) {
    *this = {};
    return;
  }
  const Revision oldest = oldest_compact_pin(pins, {}, {});
  std::erase_if(late_, [oldest](const LateValues& late) { return late.through <= oldest; });
  std::erase_if(spans_, [&pins](const MarkedSpan& span) {
    return span.revision <= oldest_compact_pin(pins, span.start, span.end);
  });
}

ChangeMarks ChangeMarks::within(std::string_view start, std::string_view end,
                                const Pins& pins) const {
  ChangeMarks half = *this;
  std::erase_if(half.spans_, [&](const MarkedSpan& span) {
    return !span_of(span).meets({start, end});
  });
  for (MarkedSpan& span : half.spans_) {
    if (span.start < start) span.start = start;
    if (ends_before(end, span.end)) span.end = end;
  }
  half.release(pins);
  return half;
}

/// The two ranges have counted their revisions independently. Taking the higher of two revisions is
/// still right for both, because it only claims more changes.
void ChangeMarks::absorb(const ChangeMarks& right) {
  changed_through_ = std::max(changed_through_, right.changed_through_);
  for (const LateValues& late : right.late_) add(late);
  spans_.insert(spans_.end(), right.spans_.begin(), right.spans_.end());
  limit_spans();
}

void ChangeMarks::encode(ByteWriter& out) const {
  out.u64(changed_through_.value);
  out.u8(static_cast<uint8_t>(late_.size()));
  for (const LateValues& late : late_) {
    out.u64(late.distance_max);
    out.u64(late.lowest_etag.value);
    out.u64(late.through.value);
  }
  out.u8(static_cast<uint8_t>(spans_.size()));
  for (const MarkedSpan& span : spans_) {
    out.u8(span.deletes ? 1 : 0);
    out.u64(span.revision.value);
    for (const std::string* key : {&span.start, &span.end}) {
      out.u16(static_cast<uint16_t>(key->size()));
      out.bytes(*key);
    }
  }
}

bool ChangeMarks::decode(ByteReader& in) {
  *this = {};
  changed_through_ = Revision(in.u64());
  int last_group = -1;
  for (size_t left = in.u8(); left > 0; --left) {
    const LateValues late{in.u64(), Revision(in.u64()), Revision(in.u64())};
    const int group = group_of_distance(late.distance_max);
    if (!late.lowest_etag || std::exchange(last_group, group) >= group) return false;
    late_.push_back(late);
  }
  for (size_t left = in.u8(); left > 0; --left) {
    const uint8_t deletes = in.u8();
    MarkedSpan span{{}, {}, Revision(in.u64()), deletes == 1};
    span.start = in.bytes(in.u16());
    span.end = in.bytes(in.u16());
    const bool is_in_order = !span_of(span).is_empty() &&
                             (spans_.empty() || !span_of(spans_.back()).ends_after(span.start));
    if (deletes > 1 || !is_in_order) return false;
    spans_.push_back(std::move(span));
  }
  return !in.failed() && !empty();
}

}  // namespace multiraft::kv
