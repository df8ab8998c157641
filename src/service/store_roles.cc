#include "service/store_roles.h"

#include <algorithm>
#include <optional>
#include <string>

namespace multiraft::service {
namespace {

/// For a setting in which 0 means that there is no limit.
template <class Number>
bool tightens(const std::optional<Number>& wanted, Number present) {
  return wanted && *wanted != 0 && (present == 0 || *wanted < present);
}

// These functions return the effect that needs an admin, or an empty string.

std::string admin_effect(const ChangeStore& request, const registry::RegistryView& view) {
  const StoreChange& change = request.change;
  if (change.client_ca) return "client_ca decides who can read the store's keys";
  if (change.port) return "the port decides which store its clients reach";
  if (change.ends_restoration) return "this request ends a restore";
  const StoreRecord* store = view.store(request.group);
  // A store that this node does not know yet may have any settings.
  const registry::StoreSettings unknown{.quota_bytes = 0,
                                        .chosen_limits = registry::RequestLimits{0, 0}};
  const registry::StoreSettings& present = store != nullptr ? store->settings : unknown;
  if (tightens(change.compact_after_s, present.compact_after_s)) {
    return "earlier compaction discards the store's old revisions";
  }
  if (tightens(change.quota_bytes, present.quota_bytes)) {
    return "a lower quota_bytes can stop the store's writes";
  }
  if (tightens(change.requests_per_s, present.requests_per_s)) {
    return "a lower requests_per_s can shut out the store's clients";
  }
  if (tightens(change.max_txn_ops, present.limits().max_txn_ops) ||
      tightens(change.max_request_bytes, present.limits().max_request_bytes)) {
    return "a lower max_txn_ops or max_request_bytes can stop the store's clients";
  }
  return {};
}

std::string admin_effect(const NewGroup& group, const registry::RegistryView& view) {
  if (!group.store) return {};
  if (group.store->restoring) return "this request starts a restore";
  const StoreRecord* existing = view.store(group.group);
  const bool is_retry = existing != nullptr && existing->settings == group.store->settings;
  // A port that is in use counts too, because its store may be deleted before this is applied.
  const uint32_t port = group.store->settings.port;
  if (is_retry || !(view.stores()->contains(port) || view.former_ports().contains(port))) return {};
  return "port " + std::to_string(port) +
         " belongs or has belonged to a store, whose clients would reach the new one (choose "
         "another port)";
}

}  // namespace

bool concerns_stores(const Change& change) {
  const auto* creation = std::get_if<CreateGroups>(&change);
  if (creation == nullptr) return std::holds_alternative<ChangeStore>(change);
  return std::ranges::any_of(creation->groups,
                             [](const NewGroup& group) { return group.store.has_value(); });
}

Refusal authorize_store_effects(const Caller& caller, const Change& change,
                                const registry::RegistryView& view) {
  std::string effect;
  if (const auto* store = std::get_if<ChangeStore>(&change)) effect = admin_effect(*store, view);
  if (const auto* creation = std::get_if<CreateGroups>(&change)) {
    for (const NewGroup& group : creation->groups) {
      effect = admin_effect(group, view);
      if (effect.empty()) continue;
      const uint32_t port = group.store->settings.port;
      if (group.store->restoring || !view.stores()->contains(port)) break;
      // No role would help here, so an operator gets the same status as an admin.
      return Error{StatusCode::kConflict,
                   "port " + std::to_string(port) + " belongs to the store of group " +
                       to_string(view.stores()->at(port)) +
                       ": choose another port, or change that store with multiraftctl group set",
                   {}};
    }
  }
  if (effect.empty()) return std::nullopt;
  Refusal refusal = authorize(caller, auth::Role::kAdmin);
  if (refusal) refusal->detail = effect + ", so " + refusal->detail;
  return refusal;
}

}  // namespace multiraft::service
