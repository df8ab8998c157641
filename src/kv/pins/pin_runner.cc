#include "kv/pins/pin_runner.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/span.h"
#include "kv/pins/snapshot_limits.h"

namespace multiraft::kv {
namespace {

using PinParts = std::vector<Pin>;

/// The keys of `wanted` for which `parts` has no part of the same pin, as further parts.
PinParts gaps_of(const Pin& wanted, const PinParts& parts) {
  PinParts gaps;
  Pin rest = wanted;
  for (const Pin& part : parts) {
    if (!part.belongs_with(wanted) || !part.overlaps(rest.start, rest.end)) continue;
    if (rest.start < part.start) gaps.emplace_back(rest).end = part.start;
    if (!ends_before(part.end, rest.end)) return gaps;
    rest.start = part.end;
  }
  gaps.push_back(std::move(rest));
  return gaps;
}

bool has_too_many(const Pin& added, const PinParts& parts) {
  size_t bytes = 0;
  for (const Pin& part : parts) bytes += encoded_bytes(part);
  return bytes > kPinBytesMax || (!added.is_feed() && exceeds_snapshot_limits(added, parts));
}

ResultCode add_pin(Pin pin, Revision revision, PinParts& parts) {
  pin.revision = revision;
  if (pin.is_compact()) {
    pin.compact_from = revision;
    for (Pin& part : parts) {
      if (!part.belongs_with(pin) || part.is_compact()) continue;
      MR_COVERAGE("kv: a feed becomes compact");
      part.compact_from = revision;
    }
  }
  const PinParts gaps = gaps_of(pin, parts);
  if (gaps.empty()) return ResultCode::kApplied;
  parts.insert(parts.end(), gaps.begin(), gaps.end());
  if (!has_too_many(pin, parts)) return ResultCode::kApplied;
  MR_COVERAGE("kv: too many pins");
  parts.resize(parts.size() - gaps.size());
  return ResultCode::kTooLarge;
}

/// Merges divide a feed into ever more parts. An acknowledgement gives them the same revision.
void join_equal_parts(const Pin& feed, PinParts& parts) {
  PinParts joined;
  for (Pin& part : parts) {
    Pin* const before = joined.empty() ? nullptr : &joined.back();
    if (before != nullptr && part.belongs_with(feed) && before->belongs_with(feed) &&
        before->end == part.start && before->revision == part.revision &&
        before->is_compact() == part.is_compact()) {
      before->compact_from = std::max(before->compact_from, part.compact_from);
      before->expires_at = std::max(before->expires_at, part.expires_at);
      before->end = std::move(part.end);
    } else {
      joined.push_back(std::move(part));
    }
  }
  parts = std::move(joined);
}

ResultCode advance_feed_parts(const Pin& to, PinParts& parts) {
  for (Pin& part : parts) {
    // The revision says nothing about keys outside of the span.
    if (part.belongs_with(to) && span_of(to).covers(span_of(part))) {
      part.revision = std::max(part.revision, to.revision);
    }
  }
  join_equal_parts(to, parts);
  return gaps_of(to, parts).empty() ? ResultCode::kApplied : ResultCode::kEnded;
}

void divide_at_ends(const Pin& span, PinParts& parts) {
  for (const std::string* key : {&span.start, &span.end}) {
    const auto whole = std::ranges::find_if(parts, [&](const Pin& part) {
      return part.belongs_with(span) && part.start < *key && part.contains(*key);
    });
    if (whole == parts.end()) continue;
    MR_COVERAGE("kv: an acknowledgement divides a pin");
    Pin left = *whole;
    left.end = whole->start = *key;
    parts.insert(whole, std::move(left));
  }
}

/// A consumer in the middle of a backlog has read some keys of the range further than others.
void divide_feed_parts(const Pin& span, PinParts& parts) {
  constexpr size_t kDividedPartsMax = 16;
  size_t bytes = 0;
  size_t own_parts = 0;
  for (const Pin& part : parts) {
    bytes += encoded_bytes(part);
    if (part.belongs_with(span)) ++own_parts;
  }
  if (own_parts < kDividedPartsMax && bytes <= kPinBytesMax / 4) divide_at_ends(span, parts);
}

/// A part that spans the keys of two consumers would never move, because neither of them covers it.
/// The registry limits the boundaries between consumers, so that they normally fit.
ResultCode advance_share(const Pin& to, PinParts& parts) {
  PinParts divided = parts;
  divide_at_ends(to, divided);
  const ResultCode code = advance_feed_parts(to, divided);
  if (divided.size() > parts.size() && has_too_many(to, divided)) return ResultCode::kTooLarge;
  parts = std::move(divided);
  return code;
}

ResultCode extend_feed(const Pin& feed, PinParts& parts) {
  for (Pin& part : parts) {
    if (part.belongs_with(feed)) part.expires_at = feed.expires_at;
  }
  return ResultCode::kApplied;
}

/// A part that is newer than the cut comes from a late copy of kAdd after a drop. It has not saved
/// the rows in between, so it must never become readable.
ResultCode fix_snapshot(const Pin& at, PinParts& parts) {
  const auto is_concerned = [&](const Pin& part) {
    return part.belongs_with(at) && part.overlaps(at.start, at.end);
  };
  const auto objects = [&](const Pin& part) {
    if (!is_concerned(part)) return false;
    if (part.kind == Pin::Kind::kSnapshot) return part.revision != at.revision;
    return part.revision > at.revision || !span_of(at).covers(span_of(part));
  };
  if (!gaps_of(at, parts).empty() || std::ranges::any_of(parts, objects)) return ResultCode::kEnded;
  for (Pin& part : parts) {
    if (!is_concerned(part) || part.kind == Pin::Kind::kSnapshot) continue;
    part.kind = Pin::Kind::kSnapshot;
    part.revision = at.revision;
    part.expires_at = at.expires_at;
    if (part.facts && at.facts) part.facts->taken_at = at.facts->taken_at;
  }
  return ResultCode::kApplied;
}

ResultCode renew_snapshot(const Pin& renewed, PinParts& parts) {
  if (renewed.is_feed() || !gaps_of(renewed, parts).empty()) return ResultCode::kEnded;
  for (Pin& part : parts) {
    if (part.belongs_with(renewed)) part.expires_at = renewed.expires_at;
  }
  return ResultCode::kApplied;
}

ResultCode drop_pin(const Pin& dropped, PinParts& parts) {
  std::erase_if(parts, [&](const Pin& part) {
    return part.belongs_with(dropped) && part.overlaps(dropped.start, dropped.end) &&
           (!dropped.expires_at || part.expires_at <= dropped.expires_at);
  });
  return ResultCode::kApplied;
}

/// Garbage stays garbage, because pins only move forward and a new one begins at its own entry. So
/// the rows need no check here, however late the command is.
void trim(const PinCommand& command, Revision revision, RangeDescriptor& range, RowStore& rows) {
  for (const std::string& row : command.rows) rows.erase(Space::kHistory, row, revision);
  const bool is_whole_range = command.pin.start == range.start && command.pin.end == range.end;
  if (is_whole_range && range.pins.empty() && command.pin.revision == range.saved_through) {
    range.saved_through = {};
  }
}

}  // namespace

ResultCode run_pin_command(const PinCommand& command, Revision revision,
                           RangeDescriptor& descriptor, RowStore& rows) {
  const Pin& pin = command.pin;
  if (descriptor.kind != RangeDescriptor::Kind::kRange) return ResultCode::kBadCommand;
  if (!descriptor.owns(pin.start, pin.end)) return ResultCode::kNotInRange;
  if (command.saving_limit_bytes != 0) descriptor.saving_limit_bytes = command.saving_limit_bytes;
  if (command.action == PinCommand::Action::kTrim) {
    trim(command, revision, descriptor, rows);
    return ResultCode::kApplied;
  }
  PinParts parts(descriptor.pins.parts().begin(), descriptor.pins.parts().end());
  ResultCode code = ResultCode::kEnded;
  if (command.action == PinCommand::Action::kAdd) {
    code = add_pin(pin, revision, parts);
  } else if (command.action == PinCommand::Action::kRenew) {
    code = renew_snapshot(pin, parts);
  } else if (command.action == PinCommand::Action::kDrop) {
    code = drop_pin(pin, parts);
  } else if (command.action == PinCommand::Action::kExtend) {
    code = extend_feed(pin, parts);
  } else if (command.action == PinCommand::Action::kAdvanceShare) {
    if (pin.revision < revision) code = advance_share(pin, parts);
  } else if (pin.revision < revision) {
    if (command.action == PinCommand::Action::kAdvanceKeys) divide_feed_parts(pin, parts);
    code = pin.is_feed() ? advance_feed_parts(pin, parts) : fix_snapshot(pin, parts);
  }
  descriptor.pins = Pins(std::move(parts));
  descriptor.marks.release(descriptor.pins);
  return code;
}

}  // namespace multiraft::kv
