#include "saved_bytes.h"

#include <algorithm>
#include <set>

#include "kv/pins/saved_rows.h"
#include "kv/stored_value.h"

namespace multiraft::sim {
namespace {

/// Adds the pins that need a row of this key to `holders`.
uint64_t needed_bytes(const std::string& key, const KeySpace::Versions& versions,
                      const kv::Pins& pins, std::set<PinId>& holders) {
  std::set<size_t> changes;
  bool has_tombstone = false;
  for (const kv::Pin& pin : pins.parts()) {
    if (!pin.contains(key)) continue;
    const auto next =
        std::ranges::upper_bound(versions, pin.revision, {}, &KeySpace::Version::revision);
    if (next == versions.end()) continue;
    const auto first = static_cast<size_t>(next - versions.begin());
    const size_t end = pin.kind == kv::Pin::Kind::kSnapshot ? first + 1 : versions.size();
    for (size_t i = first; i < end; ++i) {
      if (!pin.is_compact() || versions[i].revision <= pin.compact_from) {
        changes.insert(i);
      } else if (!versions[i].value) {
        has_tombstone = true;
      } else {
        continue;
      }
      holders.insert(id_of(pin));
    }
  }
  uint64_t bytes = has_tombstone ? saved_row_bytes(key, versions, 0) : 0;
  for (const size_t i : changes) bytes += saved_row_bytes(key, versions, i);
  return bytes;
}

uint64_t unsaved_bytes(const std::string& key, const KeySpace::Versions& versions,
                       const kv::Pins& pins) {
  const auto needs_value = [&](const kv::Pin& pin) {
    return pin.contains(key) && !pin.is_compact() &&
           (pin.kind != kv::Pin::Kind::kSnapshot || versions.back().etag <= pin.revision);
  };
  if (!versions.back().value || std::ranges::none_of(pins.parts(), needs_value)) return 0;
  return saved_row_bytes(key, versions, versions.size());
}

}  // namespace

uint64_t saved_row_bytes(const std::string& key, const KeySpace::Versions& versions, size_t index) {
  const uint64_t key_bytes = kv::saved_row(key, {}).size();
  if (index == 0 || !versions[index - 1].value) {
    return key_bytes + kv::ValueHead(kv::Revision()).view().size();
  }
  const KeySpace::Version& old = versions[index - 1];
  return key_bytes + kv::ValueHead(old.etag, old.expires_at).view().size() + old.value->size();
}

void SavedBytes::follow(const KeySpace::Effects& effects, env::MonotonicTime now) {
  Range& range = ranges_[effects.range];
  if (effects.freezes_for) {
    Range& left = ranges_[effects.freezes_for];
    left.bytes_at_freeze = left.bytes;
  }
  if (effects.absorbed) {
    const uint64_t left = std::min(range.bytes, range.bytes_at_freeze);
    const Range& right = ranges_[effects.absorbed];
    range.merged_bytes += right.merged_bytes;
    if (left + right.bytes > range_bytes_max_) range.merged_bytes += std::min(left, right.bytes);
  }
  if (effects.child) {
    ranges_[effects.child].merged_bytes = range.merged_bytes;
    measure(effects.child, now);
  }
  if (!effects.pins_before.empty() || !truth_.pins_of(effects.range).empty()) {
    measure(effects.range, now);
  }
}

void SavedBytes::measure(GroupId id, env::MonotonicTime now) {
  Range& range = ranges_[id];
  const kv::RangeDescriptor& borders = *truth_.borders(id);
  std::set<PinId> holders;
  range.bytes = 0;
  for (const std::string& key : truth_.keys(borders.start, borders.end)) {
    const uint64_t bytes = needed_bytes(key, truth_.versions(key), truth_.pins_of(id), holders);
    keys_[key].saved.set(bytes, now);
    keys_[key].unsaved.set(unsaved_bytes(key, truth_.versions(key), truth_.pins_of(id)), now);
    range.bytes += bytes;
  }
  if (range.bytes <= range_bytes_max_) range.merged_bytes = 0;
  const uint64_t written = range.bytes - std::min(range.bytes, range.merged_bytes);
  for (const PinId& pin : holders) range.by_pin.try_emplace(pin);
  for (auto& [pin, peaks] : range.by_pin) peaks.set(holders.contains(pin) ? written : 0, now);
}

uint64_t SavedBytes::of_range(GroupId range, PinId pin, env::MonotonicTime since) const {
  const auto found = ranges_.find(range);
  if (found == ranges_.end() || !found->second.by_pin.contains(pin)) return 0;
  return found->second.by_pin.at(pin).highest_since(since);
}

}  // namespace multiraft::sim
