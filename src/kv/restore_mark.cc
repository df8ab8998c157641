#include "kv/restore_mark.h"

#include <algorithm>

#include "base/span.h"
#include "kv/command.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

bool RestoreMark::closes(const CommandView& command) const {
  if (command.kind == CommandKind::kPut || command.kind == CommandKind::kDelete) {
    return closes_key(command.key);
  }
  if (command.kind == CommandKind::kDeleteRange) return closes_span(command.key, command.end);
  // The steps that release locks name no keys here, so they always pass.
  if (command.kind != CommandKind::kTransaction && command.kind != CommandKind::kStep) return false;
  const auto is_closed = [this](const Operation& operation) {
    return operation.kind == Operation::Kind::kAppend
               ? closes_span(operation.lowest_key(), operation.key)
               : closes_key(operation.key);
  };
  const auto compares_closed = [this](const Compare& compare) {
    return compare.is_count() ? closes_span(compare.key, compare.end) : closes_key(compare.key);
  };
  return std::ranges::any_of(command.transaction.compares, compares_closed) ||
         std::ranges::any_of(command.transaction.then, is_closed) ||
         std::ranges::any_of(command.transaction.otherwise, is_closed);
}

RestoreMark RestoreMark::within(std::string_view first, std::string_view behind) const {
  if (!closes_span(first, behind)) return {};
  RestoreMark part = *this;
  if (start < first) part.start = first;
  if (ends_before(behind, end)) part.end = behind;
  return part;
}

void RestoreMark::extend(const RestoreMark& other) {
  if (!other.run) return;
  if (!run || other.start < start) start = other.start;
  if (!run || ends_before(end, other.end)) end = other.end;
  run = std::max(run, other.run);
}

bool is_seal(const CommandView& load) { return load.stamp && load.load == Load{load.load.floor}; }

void close_keys(const CommandView& load, RangeDescriptor& descriptor) {
  if (load.load.closes.empty() || descriptor.kind == RangeDescriptor::Kind::kStore) return;
  descriptor.restore = {};
  for (const auto& [start, end] : load.load.closes) {
    const RestoreMark span{load.load.floor, std::string(start), std::string(end)};
    descriptor.restore.extend(span.within(descriptor.start, descriptor.end));
  }
}

bool bind_to_file(uint64_t file, RangeDescriptor& descriptor) {
  if (descriptor.kind != RangeDescriptor::Kind::kExplicit) return false;
  if (descriptor.restore.file == 0) descriptor.restore.file = file;
  return descriptor.restore.file == file;
}

}  // namespace multiraft::kv
