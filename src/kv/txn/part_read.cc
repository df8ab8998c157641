#include "kv/txn/part_read.h"

#include <algorithm>
#include <utility>

#include "kv/applier.h"
#include "kv/txn/part_rows.h"

namespace multiraft::kv {
namespace {

size_t row_bytes(const SelectedRow& row) {
  return sizeof(SelectedRow) + row.key.size() + row.value.size();
}

class RowSelection {
 public:
  RowSelection(const PartState& state, size_t bytes_max) : state_(state), bytes_max_(bytes_max) {}

  /// A transaction has each key at most once in a count, and once in a comparison or a get.
  bool is_too_large() const {
    return bytes_ > bytes_max_ || looked_bytes_ > kLookedBytesMax ||
           rows_ > 2 * limits::kTransactionItemsMax;
  }

  Status select(const Selector& selector, SelectedRows& rows) {
    if (!selector.is_span()) return take(selector, selector.start, rows);
    Status status;
    MR_RETURN_IF_ERROR(
        state_.walk(selector.start, selector.span_end, [&](std::string_view key, size_t) {
          status = take(selector, key, rows);
          return status && rows.size() < selector.keys_max && !is_too_large();
        }));
    return status;
  }

 private:
  Status take(const Selector& selector, std::string_view key, SelectedRows& rows) {
    const Result<std::optional<StoredValue>> present = present_of(state_.find(key));
    if (!present) return present.status();
    if (!*present) return Status::ok();
    const StoredValue& stored = **present;
    SelectedRow row{std::string(selector.is_span() ? key : std::string_view()), stored.revision,
                    stored.expires_at, static_cast<uint32_t>(stored.value.size())};
    if (row.value_bytes <= selector.value_bytes_max) row.value = SharedBytes::copy_of(stored.value);
    ++rows_;
    looked_bytes_ += row.value_bytes;
    bytes_ += row_bytes(row);
    rows.push_back(std::move(row));
    return Status::ok();
  }

  const PartState& state_;
  const size_t bytes_max_;
  size_t rows_ = 0;
  size_t bytes_ = 0;
  size_t looked_bytes_ = 0;
};

}  // namespace

std::vector<Claim> claims_of(std::span<const Selector> selectors) {
  std::vector<Claim> claims;
  claims.reserve(selectors.size());
  for (const Selector& selector : selectors) claims.push_back(selector.claim());
  return joined(std::move(claims));
}

size_t PartRows::bytes() const {
  size_t sum = 0;
  for (const SelectedRows& selected : rows) {
    for (const SelectedRow& row : selected) sum += row_bytes(row);
  }
  return sum;
}

Result<PartRows> select_rows(const PartState& state, std::span<const Selector> selectors,
                             size_t bytes_max) {
  PartRows part{.version = state.descriptor.version, .revision = state.revision};
  for (const Selector& selector : selectors) {
    if (selector.is_span() ? !state.descriptor.owns(selector.start, selector.span_end)
                           : !state.descriptor.owns(selector.start)) {
      return not_owned_status(state.group);
    }
    const RestoreMark& restore = state.descriptor.restore;
    if (restore.run && restore.closes_span(selector.start, selector.claim().behind())) {
      part.state = PartRows::State::kRefused;
    }
    const WriteFences& fences = state.descriptor.fences;
    MR_RETURN_IF_ERROR(fenced_status(selector.is_span()
                                         ? fences.blocking_read(selector.start, selector.span_end)
                                         : fences.blocking_read(selector.start)));
  }
  if (part.state == PartRows::State::kRead && state.is_locked)
    part.state = PartRows::State::kLocked;
  if (part.state != PartRows::State::kRead) return part;
  RowSelection selection(state, bytes_max);
  for (const Selector& selector : selectors) {
    MR_RETURN_IF_ERROR(selection.select(selector, part.rows.emplace_back()));
    if (selection.is_too_large()) {
      return PartRows{PartRows::State::kRefused, part.version, part.revision};
    }
  }
  return part;
}

}  // namespace multiraft::kv
