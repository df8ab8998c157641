#include "service/txn/part_reader.h"

#include <algorithm>
#include <iterator>

#include "base/coverage.h"
#include "service/watch/changed_since.h"

namespace multiraft::service {

std::vector<uint64_t> marks_of(const std::vector<kv::Selector>& selectors,
                               const kv::PartRows& part) {
  std::vector<uint64_t> marks;
  marks.reserve(selectors.size());
  for (size_t i = 0; i < selectors.size(); ++i) {
    const kv::SelectedRows& rows = part.rows[i];
    marks.push_back(selectors[i].is_span() || rows.empty() ? rows.size()
                                                           : rows.front().revision.value);
  }
  return marks;
}

bool needs_history(const PartRequest& request) {
  return request.earlier.range && (std::ranges::contains(request.earlier.marks, 0U) ||
                                   std::ranges::any_of(request.selectors, &kv::Selector::is_span));
}

void confirm(const PartRequest& request, GroupId range, const ChangeHistory* history,
             kv::PartRows& part) {
  const PartRequest::Earlier& earlier = request.earlier;
  if (part.state != kv::PartRows::State::kRead || !earlier.range ||
      marks_of(request.selectors, part) != earlier.marks) {
    return;
  }
  // No key gets the same revision twice. But a missing key may have come and gone, so it needs the
  // history, as a span does. Revisions are only comparable within the same borders.
  std::vector<kv::Claim> open;
  for (size_t i = 0; i < request.selectors.size(); ++i) {
    const kv::Selector& selector = request.selectors[i];
    if (selector.is_span() || earlier.marks[i] == 0) open.push_back(selector.claim());
  }
  if (!open.empty()) {
    if (range != earlier.range || part.version != earlier.version) return;
    open = kv::joined(std::move(open));
    const auto is_open = [&open](std::string_view key) {
      const auto above = std::ranges::upper_bound(open, key, {}, &kv::Claim::start);
      return above != open.begin() &&
             (key == std::prev(above)->start || key < std::prev(above)->span_end);
    };
    if (part.revision != earlier.revision) {
      MR_COVERAGE("service: a read of missing keys is confirmed by the history");
      if (history == nullptr || has_changed(*history, earlier.revision, part.revision, is_open)) {
        return;
      }
    }
  }
  part.state = kv::PartRows::State::kUnchanged;
  part.rows.clear();
}

}  // namespace multiraft::service
