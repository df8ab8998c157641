#include "key_space.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/command.h"
#include "kv/range_merge.h"
#include "kv/txn/txn_table.h"

namespace multiraft::sim {
namespace {

/// Any replica will do: the part that leaves the state machine is kept.
constexpr ReplicaId kNewborn{1};

std::string text_of(const std::optional<std::string>& value) {
  return value ? "\"" + value->substr(0, 20) + "\"" : "nothing";
}

std::string text_of(const kv::RangeDescriptor& range) {
  return "[\"" + range.start + "\", \"" + range.end + "\") in version " +
         std::to_string(range.version);
}

/// Leaves out the fields that change without a new version.
kv::RangeDescriptor only_borders(kv::RangeDescriptor range) {
  range.ticket_floor = 0;
  range.last_append = 0;
  range.pins = {};
  range.marks = {};
  range.saved_through = {};
  range.saving_limit_bytes = 0;
  return range;
}

std::map<std::string, std::string> foreign_span_locks(const kv::KvReader& range,
                                                      std::string_view command) {
  std::map<std::string, std::string> spans;
  const kv::TxnTable* const table = range.transactions();
  if (table == nullptr || table->empty()) return spans;
  const auto step = kv::step_kind(command) ? kv::decode_step(command) : std::nullopt;
  table->inspect([&](const kv::TxnRows& rows) {
    for (const auto& [start, span] : rows.spans) {
      if (!step || step->id != span.holder->id) spans[start] = std::max(spans[start], span.end);
    }
  });
  return spans;
}

}  // namespace

KeySpace::KeySpace() : engine_(kv::make_memory_engine({this, nullptr})) {}

KeySpace::~KeySpace() { ranges_.clear(); }

// -- What ranges do.

std::string KeySpace::open(GroupId id, LogIndex since) {
  auto machine = engine_->open_kv(id);
  MR_ASSERT(machine.is_ok());
  Range& range = ranges_[id];
  range.machine = std::move(*machine);
  return note_borders(id, range, since);
}

std::string KeySpace::note_borders(GroupId id, Range& range, LogIndex since) {
  const kv::RangeDescriptor descriptor = range.machine->reader()->descriptor();
  if (std::exchange(range.pins, descriptor.pins) != descriptor.pins) have_pins_changed_ = true;
  const kv::RangeDescriptor now = only_borders(descriptor);
  if (!range.borders.empty() && range.borders.back().descriptor == now) return "";
  if (!range.borders.empty() && range.borders.back().descriptor.version >= now.version) {
    return "BACK: range " + to_string(id) + " became " + text_of(now);
  }
  if (range.absorbed) return "TWO OWNERS: range " + to_string(id) + " thaws after it was absorbed";
  if (!range.borders.empty() && range.borders.back().descriptor.frozen)
    MR_COVERAGE("sim: frozen range thaws");
  if (now.frozen) effects_.freezes_for = now.frozen->into;
  range.borders.push_back({since, now});
  if (now.version == 0) return "";
  owners_[now.start] = id;
  return "";
}

std::string KeySpace::apply(GroupId id, const Command& command) {
  moment_of_changes_ = ++moment_;
  effects_ = {id, command};
  if (ranges_.contains(id)) effects_.pins_before = pins_of(id);
  std::string wrong = execute(id, command);
  if (wrong.empty()) wrong = note_pins(command);
  if (wrong.empty() && observer_) observer_(effects_);
  return wrong;
}

std::string KeySpace::note_pins(const Command& command) {
  if (!std::exchange(have_pins_changed_, false)) return "";
  std::vector<kv::Pin> parts;
  for (const auto& [start, id] : owners_) {
    for (const kv::Pin& part : ranges_.at(id).pins.parts()) {
      const std::string& end = borders(id)->end;
      if (part.start < start || (!end.empty() && (part.end.empty() || part.end > end))) {
        return "WRONG: range " + to_string(id) + " has a pin for keys that it does not own";
      }
      parts.push_back(part);
    }
  }
  const PinLedger::Cause cause{command.data, !effects_.changed_keys.empty(), moment_};
  return pins_.update(std::move(parts), cause, effects_.lost_pins);
}

std::string KeySpace::execute(GroupId id, const Command& command) {
  if (!ranges_.contains(id)) {
    if (!ranges_.empty()) return "INVENTED: no split has made range " + to_string(id);
    if (std::string wrong = open(id, LogIndex()); !wrong.empty()) return wrong;
  }
  Range& range = ranges_.at(id);
  locked_spans_ = foreign_span_locks(*range.machine->reader(), command.data);
  const std::optional<kv::MergeStep> step = kv::absorb_of(command.data);
  if (step && borders(id)->version == step->left_version) return absorb(command, *step);
  ApplyResult result;
  if (!kv::is_split(command.data)) {
    using Kind = kv::Step::Kind;
    const auto txn = kv::step_kind(command.data) ? kv::decode_step(command.data) : std::nullopt;
    if (txn && txn->kind == Kind::kFinish && commits_.contains(txn->id)) {
      moment_of_changes_ = commits_.at(txn->id);
    }
    const Status applied =
        range.machine->apply({&command, 1}, command.index, command.term, {&result, 1});
    MR_ASSERT(applied.is_ok() && engine_->commit(0).is_ok());
    if (kv::is_load(command.data)) note_loaded_rows(id, command);
    if (txn && (txn->kind == Kind::kCommit || txn->kind == Kind::kDecide) && result.code == 0) {
      commits_.try_emplace(txn->id, moment_);
    }
    if (wrong_.empty()) wrong_ = note_borders(id, range, command.index);
    return wrong_;
  }
  const kv::RangeDescriptor before = range.machine->reader()->descriptor();
  const Rows rows = rows_of(*range.machine);
  const Status applied = range.machine->apply_split(command, kNewborn, result);
  MR_ASSERT(applied.is_ok() && engine_->commit(0).is_ok());
  if (result.code != 0) {
    MR_COVERAGE("sim: split came too late");
    return wrong_;
  }
  MR_COVERAGE("sim: range divides");
  if (std::string wrong = judge_split(command, before, id); !wrong.empty()) return wrong;
  const GroupId child = borders(id)->last_child;
  effects_.child = child;
  return judge_split_rows(rows, borders(child)->start, rows_of(*range.machine),
                          rows_of(*ranges_.at(child).machine));
}

void KeySpace::note_loaded_rows(GroupId id, const Command& command) {
  kv::CommandView view;
  MR_ASSERT(kv::decode_command(command.data, view) == kv::ResultCode::kApplied);
  const auto reader = ranges_.at(id).machine->reader();
  for (const kv::LoadedRow& row : view.load.rows) {
    const std::string key(row.key);
    const auto found = reader->get(key, kv::ReadTier::kAny);
    if (exists(key) || !found || !*found) continue;
    const kv::KvValue& loaded = **found;
    keys_[key].push_back({reader->descriptor().revision_at(command.index),
                          std::string(loaded.value.view()), loaded.revision, loaded.expires_at,
                          moment_of_changes_});
    values_.try_emplace(*keys_[key].back().value, keys_[key].back().revision);
    effects_.changed_keys.push_back(key);
  }
}

/// Borders are computed here from the command alone, not by the state machine (invariant 25).
std::string KeySpace::judge_split(const Command& command, const kv::RangeDescriptor& before,
                                  GroupId parent) {
  kv::CommandView view;
  MR_ASSERT(kv::decode_command(command.data, view) == kv::ResultCode::kApplied);
  const GroupId child = view.split.child.group;
  const std::string key(view.split.key);
  if (ranges_.contains(child)) return "TWICE: a split makes range " + to_string(child) + " again";
  if (!before.owns(key) || key == before.start) {
    return "WRONG: range " + to_string(parent) + " with " + text_of(before) + " divides at \"" +
           key + "\"";
  }
  std::string wrong = note_borders(parent, ranges_.at(parent), command.index);
  if (wrong.empty()) wrong = open(child, kOffspringIndex);
  if (!wrong.empty()) return wrong;
  const kv::RangeDescriptor& lower = *borders(parent);
  const kv::RangeDescriptor& upper = *borders(child);
  const uint64_t version = before.version + 1;
  if (lower.start != before.start || lower.end != key || lower.version != version ||
      upper.start != key || upper.end != before.end || upper.version != version) {
    return "WRONG: " + text_of(before) + " becomes " + text_of(lower) + " and " + text_of(upper);
  }
  return judge_cover();
}

std::string KeySpace::absorb(const Command& command, const kv::MergeStep& step) {
  Range& left = ranges_.at(step.left);
  Range& right = ranges_.at(step.right);
  const kv::RangeDescriptor lower = *borders(step.left);
  const kv::RangeDescriptor upper = *borders(step.right);
  if (!upper.frozen || upper.frozen->into != step.left || lower.end != upper.start) {
    return "TWO OWNERS: " + text_of(lower) + " absorbs " + text_of(upper) +
           ", which is not frozen for it";
  }
  MR_COVERAGE("sim: ranges merge");
  const Rows lower_rows = rows_of(*left.machine);
  ApplyResult result;
  const Status applied =
      left.machine->apply({&command, 1}, command.index, command.term, {&result, 1});
  MR_ASSERT(applied.is_ok() && engine_->commit(0).is_ok());
  right.absorbed = true;
  effects_.absorbed = step.right;
  have_pins_changed_ = true;
  if (!right.pins.empty()) MR_COVERAGE("sim: range with pins is absorbed");
  owners_.erase(upper.start);
  ++merges_;
  std::string wrong = note_borders(step.left, left, command.index);
  if (wrong.empty() && borders(step.left)->version <= upper.version) {
    wrong = "BACK: " + text_of(upper) + " becomes a part of " + text_of(*borders(step.left));
  }
  if (wrong.empty()) wrong = judge_cover();
  if (!wrong.empty()) return wrong;
  return judge_merged_rows(rows_of(*left.machine), upper.start, lower_rows,
                           rows_of(*right.machine));
}

/// Every key has one owner (invariant 16).
std::string KeySpace::judge_cover() const {
  std::string next;
  size_t behind = owners_.size();
  for (const auto& [start, id] : owners_) {
    const kv::RangeDescriptor& range = *borders(id);
    const bool last = --behind == 0;
    if (range.start != start || start != next || range.end.empty() != last) {
      return "WRONG: the keys from \"" + next + "\" on have no owner, or two: range " +
             to_string(id) + " is " + text_of(range);
    }
    next = range.end;
  }
  return "";
}

std::vector<GroupId> KeySpace::ranges() const {
  std::vector<GroupId> ids;
  ids.reserve(owners_.size());
  for (const auto& [start, id] : owners_) ids.push_back(id);
  return ids;
}

const kv::RangeDescriptor* KeySpace::borders(GroupId range) const {
  const auto found = ranges_.find(range);
  return found == ranges_.end() ? nullptr : &found->second.borders.back().descriptor;
}

/// A key's writes have growing revisions, whichever range has it (invariant 27).
void KeySpace::committed(GroupId group, kv::Revision, kv::Revision,
                         std::span<const kv::Change> changes) {
  if (!changes.empty() && borders(group)->frozen && wrong_.empty()) {
    wrong_ = "INVARIANT 26: range " + to_string(group) + " is written while it is frozen";
  }
  std::set<std::string_view> changed;
  for (const kv::Change& change : changes) {
    for (const auto& [start, end] : locked_spans_) {
      if (change.key < start || change.key >= end || !wrong_.empty()) continue;
      wrong_ = "PHANTOM: key \"" + std::string(change.key) + "\" changes in range " +
               to_string(group) + " under the span lock of another transaction";
    }
    Versions& versions = keys_[std::string(change.key)];
    std::optional<std::string> overwritten;
    if (changed.insert(change.key).second) {
      effects_.changed_keys.emplace_back(change.key);
    } else {
      overwritten = std::move(versions.back().value);
      versions.pop_back();
    }
    if (!versions.empty() && change.etag() <= versions.back().revision && wrong_.empty()) {
      wrong_ = "BACK: key \"" + std::string(change.key) + "\" is written at revision " +
               to_string(change.revision) + " in range " + to_string(group) + ", after revision " +
               to_string(versions.back().revision);
    }
    versions.push_back({change.revision, std::nullopt, change.etag(), change.expires_at,
                        moment_of_changes_, std::move(overwritten)});
    if (change.removed) continue;
    versions.back().value = change.value;
    const auto [before, fresh] = values_.try_emplace(std::string(change.value), change.revision);
    if (fresh || !wrong_.empty() || repeats_values(change.key)) continue;
    wrong_ = "TWICE: the write of " + text_of(versions.back().value) + " is applied at revision " +
             to_string(before->second) + " and at " + to_string(change.revision);
  }
}

// -- What replicas and nodes say.

std::string KeySpace::owned(GroupId id, LogIndex index,
                            const kv::RangeDescriptor& descriptor) const {
  const auto range = ranges_.find(id);
  if (range == ranges_.end()) {
    return descriptor.version == 0 ? "" : "INVENTED: a replica of a range that does not exist";
  }
  const std::vector<Borders>& borders = range->second.borders;
  const auto next = std::find_if(borders.begin(), borders.end(),
                                 [&](const Borders& b) { return b.since > index; });
  if (next == borders.begin() || std::prev(next)->descriptor == only_borders(descriptor)) {
    return "";
  }
  return "WRONG: a replica of range " + to_string(id) + " has " + text_of(descriptor) +
         " at index " + to_string(index) + ", where it is " + text_of(std::prev(next)->descriptor);
}

std::string KeySpace::indexed(const registry::RangeMap& ranges) const {
  std::string wrong;
  std::string next;
  bool open = ranges.size() > 0;
  ranges.for_each([&](const registry::RangeEntry& entry) {
    if (!wrong.empty()) return;
    if (!open || entry.start != next) {
      wrong = "WRONG: the registry has a gap or an overlap before \"" + entry.start + "\"";
    }
    next = entry.end;
    open = !entry.end.empty();
    const auto range = ranges_.find(entry.group);
    // The first range is in the registry before it claims its keys.
    if (range == ranges_.end() && entry.version == 1) return;
    const auto was = [&](const Borders& b) {
      return b.descriptor.version == entry.version && b.descriptor.start == entry.start &&
             b.descriptor.end == entry.end;
    };
    if (entry.version > 1 &&
        (range == ranges_.end() ||
         std::none_of(range->second.borders.begin(), range->second.borders.end(), was))) {
      wrong = "INVENTED: the registry has range " + to_string(entry.group) + " from \"" +
              entry.start + "\" in version " + std::to_string(entry.version) +
              ", which it never was";
    }
  });
  if (wrong.empty() && open) wrong = "WRONG: the registry has no range for the last keys";
  return wrong;
}

bool KeySpace::is_current(const registry::RangeMap& ranges) const {
  bool same = ranges.size() == owners_.size();
  ranges.for_each([&](const registry::RangeEntry& entry) {
    const kv::RangeDescriptor* const now = borders(entry.group);
    same = same && now != nullptr && now->version == entry.version && now->start == entry.start &&
           !now->frozen;
  });
  return same;
}

size_t KeySpace::saved_rows() const {
  size_t count = 0;
  for (const auto& [start, id] : owners_) {
    for (const auto& [row, stored] : rows_of(*ranges_.at(id).machine).stored) {
      if (row.first == kv::Space::kHistory) ++count;
    }
  }
  return count;
}

bool KeySpace::has_no_saved_rows(std::string& missing) const {
  for (const auto& [start, id] : owners_) {
    kv::KvStateMachine& machine = *ranges_.at(id).machine;
    missing = "range " + to_string(id) + " says that it has saved rows";
    if (ranges_.at(id).pins.empty() && machine.reader()->saved_through()) return false;
    missing = "range " + to_string(id) + " has saved rows";
    for (const auto& [row, stored] : rows_of(machine).stored) {
      if (row.first != kv::Space::kHistory) continue;
      missing += " through revision " + to_string(machine.reader()->saved_through());
      for (const kv::Pin& pin : ranges_.at(id).pins.parts()) {
        missing += std::string(pin.kind == kv::Pin::Kind::kSnapshot ? ", snapshot " : ", feed ") +
                   std::to_string(pin.id) + " at " + to_string(pin.revision);
      }
      return false;
    }
  }
  return true;
}

// -- What clients are told.

const KeySpace::Versions& KeySpace::versions(const std::string& key) const {
  static const Versions none;
  const auto found = keys_.find(key);
  return found == keys_.end() ? none : found->second;
}

std::optional<kv::Revision> KeySpace::next_change(const std::string& key,
                                                  kv::Revision after) const {
  for (const Version& version : versions(key)) {
    if (version.revision > after) return version.revision;
  }
  return std::nullopt;
}

kv::Revision KeySpace::last_change(const std::string& key, kv::Revision through) const {
  const Version* const version = held(versions(key), through);
  return version == nullptr ? kv::Revision() : version->revision;
}

bool KeySpace::existed_since(const std::string& key, kv::Revision revision) const {
  return std::ranges::any_of(versions(key), [since = last_change(key, revision)](const Version& v) {
    return v.value && v.revision >= since;
  });
}

bool KeySpace::exists(const std::string& key) const {
  const Versions& all = versions(key);
  return !all.empty() && all.back().value;
}

std::vector<std::string> KeySpace::keys(const std::string& start, const std::string& end) const {
  std::vector<std::string> found;
  for (auto at = keys_.lower_bound(start); at != keys_.end(); ++at) {
    if (!end.empty() && at->first >= end) break;
    found.push_back(at->first);
  }
  return found;
}

const KeySpace::Version* KeySpace::held(const Versions& versions, kv::Revision revision) {
  const auto next = std::find_if(versions.begin(), versions.end(),
                                 [&](const Version& v) { return v.revision > revision; });
  return next == versions.begin() ? nullptr : &*std::prev(next);
}

std::string KeySpace::shown(const std::string& key, kv::Revision revision,
                            const ShownValue& shown) const {
  const Versions& all = versions(key);
  const Version* version = held(all, revision);
  if (version == nullptr && !shown.value) return "";
  const Version* const end = all.data() + all.size();
  for (const Version* v = version == nullptr ? all.data() : version; v != end; ++v) {
    if (v->value == shown.value && (!v->value || v->etag == shown.revision)) return "";
  }
  return "WRONG: key \"" + key + "\" showed " + text_of(shown.value) + " of revision " +
         to_string(shown.revision) + " at revision " + to_string(revision) + ", where it held " +
         text_of(version == nullptr ? std::nullopt : version->value);
}

std::string KeySpace::shown(std::string_view start, std::string_view end, kv::Revision revision,
                            const std::map<std::string, ShownValue>& page) const {
  size_t found = 0;
  for (auto at = keys_.lower_bound(std::string(start)); at != keys_.end(); ++at) {
    if (!end.empty() && at->first >= end) break;
    const Version* const version = held(at->second, revision);
    const bool is_there = version != nullptr && version->value;
    const auto item = page.find(at->first);
    if (!is_there && item == page.end()) continue;
    if (is_there && item != page.end() && item->second.value == version->value &&
        item->second.revision == version->etag) {
      ++found;
      continue;
    }
    return "WRONG: a page at revision " + to_string(revision) + " shows " +
           text_of(item == page.end() ? std::nullopt : item->second.value) + " under \"" +
           at->first + "\", which held " + text_of(is_there ? version->value : std::nullopt);
  }
  return found == page.size() ? "" : "INVENTED: a page has keys that nobody has written";
}

std::string KeySpace::acknowledged(const std::string& key, kv::Revision revision,
                                   const std::optional<std::string>& value) const {
  const Version* const version = held(versions(key), revision);
  if (version != nullptr && version->revision == revision && version->value == value) return "";
  // A key that was not there is not removed.
  if (!value && (version == nullptr || !version->value)) return "";
  return "LOST: the write of " + text_of(value) + " to key \"" + key +
         "\" was acknowledged at revision " + to_string(revision) + ", where nobody has applied it";
}

}  // namespace multiraft::sim
