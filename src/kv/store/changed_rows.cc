#include "kv/store.h"

namespace multiraft::kv {

Result<std::string_view> ChangedRows::find(std::string_view key) {
  const auto changed = changes_.find(absl::string_view(key.data(), key.size()));
  if (changed == changes_.end()) return below_.find(key);
  return std::string_view(changed->second);
}

Status ChangedRows::scan(std::string_view start, std::string_view end, Visit visit) {
  auto next = changes_.lower_bound(absl::string_view(start.data(), start.size()));
  if (next == changes_.end() || next->first >= end) return below_.scan(start, end, visit);
  bool goes_on = true;
  const auto visit_changes_before = [&](std::string_view key) {
    for (; goes_on && next != changes_.end() && next->first < key; ++next) {
      if (!next->second.empty()) goes_on = visit(next->first, next->second);
    }
  };
  MR_RETURN_IF_ERROR(below_.scan(start, end, [&](std::string_view key, std::string_view row) {
    visit_changes_before(key);
    const bool is_changed = next != changes_.end() && next->first == key;
    if (goes_on && !is_changed) goes_on = visit(key, row);
    return goes_on;
  }));
  visit_changes_before(end);
  return Status::ok();
}

}  // namespace multiraft::kv
