#include "upkeep/pins/deletion_copies.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "base/small_limits.h"
#include "base/span.h"
#include "kv/command.h"
#include "kv/txn/claim.h"

namespace multiraft::upkeep {
namespace {

/// nullopt if the range does not have that pin.
std::optional<kv::Revision> lowest_revision(const kv::Pins& pins, const PinName& name) {
  std::optional<kv::Revision> lowest;
  for (const kv::Pin& pin : pins.parts()) {
    if (PinName::of(pin) == name) lowest = std::min(lowest.value_or(pin.revision), pin.revision);
  }
  return lowest;
}

bool is_delete(const kv::Operation& operation) {
  return operation.kind == kv::Operation::Kind::kDelete;
}

class CopyCounter {
 public:
  CopyCounter(const kv::KvReader& reader, uint64_t bytes_max, LockedValues& locked)
      : reader_(reader), pins_(reader.descriptor().pins), bytes_max_(bytes_max), locked_(locked) {}

  void count_command(const kv::CommandView& command) {
    if (command.kind == kv::CommandKind::kDeleteRange) count_span(command.key, command.end);
    if (command.kind == kv::CommandKind::kFence) {
      // Its puts pass on a full disk too, and get() would be refused.
      for (const kv::Operation& write : command.transaction.then) {
        count_span(write.key, key_after(write.key));
      }
      return;
    }
    if (command.kind == kv::CommandKind::kDelete) {
      const kv::Condition& condition = command.options.condition;
      count_key(command.key, [&](const kv::KvValue& value) {
        return condition.kind == kv::Condition::Kind::kRevision
                   ? value.revision == condition.revision
                   : condition.kind != kv::Condition::Kind::kAbsent;
      });
    }
    for (const kv::ExpiringKey& expiring : command.expiring) {
      count_key(expiring.key,
                [&](const kv::KvValue& value) { return value.expires_at == expiring.at; });
    }
    for (const std::string_view key : deleted_keys(command)) {
      count_key(key, [&](const kv::KvValue& value) {
        // Repeating a value that is no larger than its key does little harm, and is not remembered.
        return command.kind != kv::CommandKind::kStep || value.value.size() <= key.size() ||
               locked_.emplace(key, value.revision).second;
      });
    }
  }

  CopiesByPin take() { return std::move(copies_); }

 private:
  /// Of a transaction. Both branches count if it is unknown which one runs, as it is for a step.
  std::set<std::string_view> deleted_keys(const kv::CommandView& command) const {
    const kv::Transaction& transaction = command.transaction;
    std::optional<bool> succeeds;
    if (command.kind == kv::CommandKind::kTransaction && !transaction.compares.empty()) {
      const Result<kv::Outcome> outcome =
          reader_.read({transaction.compares, {}, {}}, kv::ReadTier::kAny);
      if (outcome && outcome->code == kv::ResultCode::kApplied) succeeds = outcome->succeeded;
    }
    std::set<std::string_view> keys;
    for (const bool is_then : {true, false}) {
      if (succeeds.value_or(is_then) != is_then) continue;
      for (const kv::Operation& operation : is_then ? transaction.then : transaction.otherwise) {
        if (is_delete(operation)) keys.insert(operation.key);
      }
    }
    return keys;
  }

  template <class Predicate>
  void count_key(std::string_view key, const Predicate& is_deleted) {
    if (!is_open([&](const kv::Pin& pin) { return pin.contains(key); })) return;
    const Result<std::optional<kv::KvValue>> found = reader_.get(key, kv::ReadTier::kAny);
    if (found && *found && is_deleted(**found))
      count(key, (*found)->value.size(), (*found)->revision);
  }

  /// One command deletes only the first piece of a pinned span, which is as large as a page.
  void count_span(std::string_view start, std::string_view end) {
    if (!is_open([&](const kv::Pin& pin) { return pin.overlaps(start, end); })) return;
    kv::ScanRequest piece{.start = start, .end = end};
    piece.items_max = limit_of("keys per piece of a deletion", piece.items_max);
    const Result<kv::ScanPage> page = reader_.scan(piece);
    if (!page) return;
    for (const kv::KvItem& item : page->items) count(item.key, item.value.size(), item.revision);
  }

  /// True if the result may still change for one of the pins that `is_concerned` selects.
  template <class Predicate>
  bool is_open(const Predicate& is_concerned) const {
    return std::ranges::any_of(pins_.parts(), [&](const kv::Pin& pin) {
      const auto counted = copies_.find(PinName::of(pin));
      return !pin.is_compact() && is_concerned(pin) &&
             (counted == copies_.end() || counted->second <= bytes_max_);
    });
  }

  void count(std::string_view key, size_t value_bytes, kv::Revision revision) {
    for (const kv::Pin& pin : pins_.parts()) {
      if (pin.is_compact()) continue;
      // A snapshot does not need a value that was written after it.
      const bool is_newer = pin.kind == kv::Pin::Kind::kSnapshot && revision > pin.revision;
      if (pin.contains(key) && !is_newer) copies_[PinName::of(pin)] += key.size() + value_bytes;
    }
  }

  const kv::KvReader& reader_;
  const kv::Pins pins_;
  const uint64_t bytes_max_;
  LockedValues& locked_;
  CopiesByPin copies_;
};

}  // namespace

std::optional<SharedBytes> as_deletion(std::string_view command) {
  if (command.size() < 2 || command[1] == static_cast<char>(kv::CommandKind::kPut)) {
    return std::nullopt;
  }
  // The decoder reads log entries, to which the leader has appended its time.
  SharedBytes entry = kv::takes_time(command) ? kv::with_time(command, kv::WallTime(1))
                                              : SharedBytes::copy_of(command);
  kv::CommandView view;
  if (kv::decode_command(entry.view(), view) != kv::ResultCode::kApplied) return std::nullopt;
  if (view.stamp && (view.stamp->only_looks_up || view.stamp->sweeps)) return std::nullopt;
  const bool deletes = view.kind == kv::CommandKind::kDelete ||
                       view.kind == kv::CommandKind::kDeleteRange || !view.expiring.empty() ||
                       (view.kind == kv::CommandKind::kFence && view.transaction.writes()) ||
                       std::ranges::any_of(view.transaction.then, is_delete) ||
                       std::ranges::any_of(view.transaction.otherwise, is_delete);
  if (!deletes) return std::nullopt;
  return entry;
}

CopiesByPin predict_copies(const kv::KvReader& reader, const std::vector<SharedBytes>& deletions,
                           uint64_t bytes_max, LockedValues& locked) {
  CopyCounter counter(reader, bytes_max, locked);
  for (const SharedBytes& entry : deletions) {
    kv::CommandView view;
    if (kv::decode_command(entry.view(), view) == kv::ResultCode::kApplied)
      counter.count_command(view);
  }
  return counter.take();
}

void RecentCopies::add(GroupId id, const kv::RangeDescriptor& range, NodeId member,
                       const CopiesByPin& copies, env::MonotonicTime now) {
  follow(id, range.pins);
  for (const auto& [pin, bytes] : copies) {
    const std::optional<kv::Revision> pinned_at = lowest_revision(range.pins, pin);
    if (!pinned_at) continue;
    Copies& known =
        copies_.try_emplace({id, pin}, Copies{0, member, *pinned_at, now, {}}).first->second;
    known.bytes += bytes;
    known.member = member;
    known.drop_command = encode_pin_drop(pin, range);
  }
}

void RecentCopies::follow(GroupId id, const kv::Pins& pins) {
  for (auto next = copies_.lower_bound({id, {}});
       next != copies_.end() && next->first.first == id;) {
    const bool is_unchanged = lowest_revision(pins, next->first.second) == next->second.pinned_at;
    next = is_unchanged ? std::next(next) : copies_.erase(next);
  }
}

void RecentCopies::expire(env::MonotonicTime now) {
  std::erase_if(copies_,
                [now](const auto& each) { return now - each.second.since >= kRememberedNs; });
}

std::vector<RecentCopies::Victim> RecentCopies::take_excess(NodeId member, uint64_t bytes_max) {
  std::vector<Victim> victims;
  while (true) {
    // The pins of a range may share their copies, so only the largest one of each range counts.
    std::map<GroupId, uint64_t> by_range;
    auto largest = copies_.end();
    for (auto each = copies_.begin(); each != copies_.end(); ++each) {
      if (each->second.member != member) continue;
      uint64_t& bytes = by_range[each->first.first];
      bytes = std::max(bytes, each->second.bytes);
      if (largest == copies_.end() || each->second.bytes > largest->second.bytes) largest = each;
    }
    uint64_t sum = 0;
    for (const auto& [range, bytes] : by_range) sum += bytes;
    if (sum <= bytes_max) return victims;
    victims.push_back(
        {largest->first.first, largest->first.second, std::move(largest->second.drop_command)});
    copies_.erase(largest);
  }
}

}  // namespace multiraft::upkeep
