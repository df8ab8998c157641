// The part of Restorer that finds out whether the cluster is in use, and may get this backup.

#include <algorithm>
#include <map>
#include <utility>

#include "backup/answers.h"
#include "backup/relation.h"
#include "backup/restore.h"
#include "backup/restore_obstacles.h"
#include "base/range_groups.h"
#include "client/api/history.h"
#include "client/api/keys.h"
#include "client/api/streams.h"
#include "registry/fence.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

/// The parts of the span that no fence around lost keys covers.
Result<std::vector<KeySpan>> ask_spans_not_lost(client::Client& client, KeySpan rest) {
  const auto listed = send(client, client_api::list_fences());
  if (!listed) return listed.status();
  std::map<std::string, std::string> lost;
  for (const responses::Fence& fence : listed->fences) {
    if (fence.holder != registry::kLossHolder) continue;
    lost[fence.span.start.value_or("")] = fence.span.end.value_or("");
  }
  std::vector<KeySpan> parts;
  for (const auto& [start, end] : lost) {
    if (!Span(rest).ends_after(start)) break;
    if (rest.start < start) parts.push_back({rest.start, start});
    if (!ends_before(end, rest.end)) return parts;
    rest.start = std::max(rest.start, end);
  }
  parts.push_back(std::move(rest));
  return parts;
}

/// `group` is 0 for the sharded keyspace. Counting the keys would take long in a large cluster.
/// `direct` does not retry, and so sees keys that stay closed until this restore opens them.
Result<bool> ask_has_keys(client::Client& client, client::Client& direct, GroupId group,
                          Span span = {}, bool may_be_lost = true) {
  for (std::string token;;) {
    // The token replaces the start, because three long keys would not fit into a request line.
    const auto scan = [&] {
      return within({token.empty() ? span.start : "", span.end},
                    client_api::scan_keys(group ? to_string(group) : "")
                        .with_parameter("keys_only", "true")
                        .with_parameter("limit", "1"))
          .with_parameter("page_token", token);
    };
    auto page = send(direct, scan().once());
    if (!page && may_be_lost && client_api::has_code(*page.failure(), "fenced")) {
      const auto parts = ask_spans_not_lost(client, span.owned());
      if (!parts) return parts.status();
      for (const KeySpan& part : *parts) {
        Result<bool> has_keys = ask_has_keys(client, direct, group, part, false);
        if (!has_keys || *has_keys) return has_keys;
      }
      return false;
    }
    if (!page && client_api::has_code(*page.failure(), "restoring")) {
      RestoreJournal journal(client);
      MR_RETURN_IF_ERROR(journal.read());
      if (journal.has_adopted()) return true;
    }
    if (!page) page = send(client, scan());
    if (page.status().code() == StatusCode::kNotFound) return false;
    if (!page) return page.status();
    if (!page->items) return Status(StatusCode::kInternal, "the response is not a list of keys");
    if (!page->items->empty()) return true;
    token = page->next_page_token.value_or("");
    if (token.empty()) return false;
  }
}

std::string name_of_keyspace(GroupId group) {
  return group ? "group " + to_string(group) : "the sharded keyspace";
}

/// Says why the cluster is in use. Empty if it has no data.
Result<std::string> find_use(client::Client& client, client::Client& direct) {
  const Result<ClusterSurvey> cluster = survey_cluster(client);
  if (!cluster) return cluster.status();
  std::vector<GroupId> keyspaces = {GroupId()};
  for (const auto& [id, group] : cluster->groups) {
    if (group.store_port == 0) {
      if (id != registry::kRegistryGroup && !is_range_group(id)) keyspaces.push_back(id);
      continue;
    }
    const Result<GroupKind> kind = ask_group_kind(client, id);
    if (!kind) return kind.status();
    if (*kind == GroupKind::kOpenStore) return "store " + to_string(id) + " is open";
  }
  for (const GroupId group : keyspaces) {
    RestoreNeeds needs;
    if (group) {
      needs.groups = {{group, 0}};
    } else {
      needs.spans = {{"", ""}};
    }
    if (!find_restore_obstacle(needs, *cluster).refusal) {
      if (group == registry::kDefaultGroup && is_default_group_dispensable(client)) continue;
      return name_of_keyspace(group) + " is unavailable, and may have keys";
    }
    const Result<bool> has_keys = ask_has_keys(client, direct, group);
    if (!has_keys) return has_keys.status();
    if (*has_keys) return name_of_keyspace(group) + " already has keys";
  }
  return std::string();
}

}  // namespace

Result<std::string> Restorer::find_keys_of_part() {
  std::vector<std::pair<GroupId, registry::RestoreSpan>> parts;
  for (const GroupId group : explicit_groups()) parts.emplace_back(group, registry::RestoreSpan());
  for (const registry::RestoreSpan& keys : scope_.spans) parts.emplace_back(GroupId(), keys);
  for (const auto& [group, keys] : parts) {
    const Result<bool> has_keys = ask_has_keys(client_, *direct_client_, group, span_of(keys));
    if (!has_keys) return has_keys.status();
    if (*has_keys) return name_of_keyspace(group) + " already has keys where the backup would go";
  }
  return std::string();
}

Status Restorer::check_target() {
  if (options_.is_target_new) return Status::ok();
  RestoreTarget target;
  // An earlier run of this restore has already chosen this cluster for it.
  if (journal_.latest_of(source_) == nullptr) {
    target.relation = check_related(options_.source->describe(), origin_, history_);
  }
  if (!is_part() || !target.relation) {
    Result<std::string> use = find_use(client_, *direct_client_);
    if (!use) return use.status();
    target.occupied = target.use = std::move(*use);
  }
  if (is_part()) {
    Result<std::string> occupied = find_keys_of_part();
    if (!occupied) return occupied.status();
    target.occupied = std::move(*occupied);
  }
  target.credentials = credentials_to_confirm();
  return check_permissions(target, options_.permissions);
}

}  // namespace multiraft::backup
