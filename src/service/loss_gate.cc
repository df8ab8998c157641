#include "service/loss_gate.h"

#include <string>

#include "base/range_groups.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "service/restore_gate.h"

namespace multiraft::service {
namespace {

bool may_have_lost_keys(const NodeServiceContext& context, GroupId group) {
  return context.controller->has_lost_keys() && is_range_group(group);
}

template <class IsMet>
uint64_t find_loss(const NodeServiceContext& context, const IsMet& is_met) {
  const auto view = context.controller->view();
  for (const registry::FenceRecord& fence : view->fences().fences) {
    if (fence.is_loss() && is_met(fence)) return fence.id;
  }
  return 0;
}

}  // namespace

uint64_t loss_in_span(const NodeServiceContext& context, GroupId group, std::string_view start,
                      std::string_view end) {
  if (!may_have_lost_keys(context, group)) return 0;
  return find_loss(context, [&](const auto& fence) { return fence.overlaps(start, end); });
}

uint64_t loss_at_key(const NodeServiceContext& context, GroupId group, std::string_view key) {
  if (!may_have_lost_keys(context, group)) return 0;
  return loss_in_span(context, group, key, std::string(key) + '\0');
}

uint64_t loss_in_command(const NodeServiceContext& context, GroupId group,
                         std::string_view command) {
  if (!may_have_lost_keys(context, group) || kv::is_load(command)) return 0;
  if (kv::adds_pin(command)) {
    // A snapshot would still lack the keys after a restore has opened them. A backup records that.
    const auto added = kv::decode_pin_command(command);
    if (!added || added->pin.is_feed() || (added->pin.facts && added->pin.facts->is_backup)) {
      return 0;
    }
    return loss_in_span(context, group, added->pin.start, added->pin.end);
  }
  const SharedBytes entry = as_log_entry(command);
  kv::CommandView decoded;
  if (kv::decode_command(entry, decoded) != kv::ResultCode::kApplied) return 0;
  return find_loss(context, [&decoded](const auto& fence) {
    return kv::RestoreMark{kv::Revision(1), fence.start, fence.end}.closes(decoded);
  });
}

Error lost_keys_error(const registry::FenceRecord& fence) {
  return {StatusCode::kUnavailable, fence.note, {}, kFenced};
}

}  // namespace multiraft::service
