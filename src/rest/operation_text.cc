#include "rest/operation_text.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "api/group_id.h"
#include "api/problem.h"
#include "api/text.h"
#include "rest/listing.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;

const char* name_of(service::OperationState state) {
  switch (state) {
    case service::OperationState::kRunning:
      return "running";
    case service::OperationState::kDone:
      return "done";
    case service::OperationState::kFailed:
      return "failed";
    case service::OperationState::kCancelled:
      return "cancelled";
  }
  return "";
}

/// Explains what a running operation waits for.
std::string waits_for(const service::OperationRecord& operation) {
  if (operation.kind == service::OperationKind::kDrainNode)
    return "leaderships are being moved away";
  if (operation.kind == service::OperationKind::kMergeRanges && operation.left.empty()) {
    return operation.detail.empty() ? "the nodes are getting ready to merge the ranges"
                                    : "the merge is being undone: " + operation.detail;
  }
  if (operation.left.empty()) {
    return std::to_string(operation.steps_left) +
           " nodes still have to remove the data from their disks";
  }
  if (operation.kind != service::OperationKind::kMergeRanges && !operation.detail.empty()) {
    return operation.detail;
  }
  // Replicas leave after their successors have come, and a node leaves group 0 last.
  const auto& next = *std::ranges::min_element(operation.left, {}, [](const auto& target) {
    return std::pair(!target.group, target.wanted == service::Place::kNone);
  });
  const std::string node = "node " + to_string(next.node);
  if (!next.group) return node + " is about to leave the cluster";
  if (operation.kind == service::OperationKind::kRemoveNode && is_range_group(next.group)) {
    return "placement has to move range " + to_string(next.group) + " away from " + node +
           "; `multiraftctl range show " + to_string(next.group) + "` shows what it is waiting for";
  }
  const std::string group = " group " + to_string(next.group);
  switch (next.wanted) {
    case service::Place::kNone:
      return node + " is leaving" + group;
    case service::Place::kLearner:
      return node + " is becoming a learner of" + group;
    case service::Place::kVoter:
      return node + " is catching up to vote in" + group;
  }
  return {};
}

json::object operation_json(const service::OperationRecord& operation,
                            const service::OperationPage& page) {
  json::object out;
  // Strings, because JavaScript would lose digits of 64-bit numbers.
  out["id"] = to_string(operation.id);
  out["kind"] = operation_kind_name(operation.kind);
  if (operation.group) out["group"] = api::group_id_json(operation.group);
  if (operation.node) out["node"] = operation.node.value;
  out["state"] = name_of(operation.state);
  const uint32_t total = std::max<uint32_t>(operation.steps_total, 1);
  out["progress"] = static_cast<double>(total - std::min(total, operation.steps_left)) / total;
  out["steps"] = {{"total", operation.steps_total}, {"left", operation.steps_left}};
  out["detail"] = operation.is_running() ? waits_for(operation) : operation.detail;
  if (const auto nodes = page.pending_nodes.find(operation.id); nodes != page.pending_nodes.end()) {
    out["pending_nodes"] = api::numbers_json(nodes->second);
  }
  out["started"] = api::time_text(operation.started_ms);
  return out;
}

/// Borders may be any bytes.
std::string span_text(std::string_view start, std::string_view end) {
  std::string text = "{";
  api::append_bytes(text, "start", start);
  text += ',';
  api::append_bytes(text, "end", end);
  return text + "}";
}

std::string spans_text(const std::vector<cluster::KeySpan>& spans) {
  std::string text = "[";
  for (const cluster::KeySpan& span : spans) append_to_list(text, span_text(span.start, span.end));
  return text + "]";
}

}  // namespace

const char* operation_kind_name(service::OperationKind kind) {
  switch (kind) {
    case service::OperationKind::kChangeMembers:
      return "change_members";
    case service::OperationKind::kDeleteGroup:
      return "delete_group";
    case service::OperationKind::kRemoveNode:
      return "remove_node";
    case service::OperationKind::kDrainNode:
      return "drain_node";
    case service::OperationKind::kMergeRanges:
      return "merge_ranges";
  }
  return "";
}

std::string operation_reference_text(service::OperationId id) {
  return id ? "{\"operation\":\"" + to_string(id) + "\"}\n" : "{}\n";
}

std::string operation_text(const service::OperationPage& page) {
  return json::serialize(operation_json(*page.operations.front(), page)) + "\n";
}

std::string operations_text(const service::OperationPage& page) {
  json::array list;
  for (const auto& operation : page.operations) list.push_back(operation_json(*operation, page));
  json::object out{{"operations", std::move(list)}};
  if (page.more) {
    out["next_page_token"] = std::to_string(page.operations.back()->id.value + 1);
  }
  return json::serialize(out) + "\n";
}

uint16_t status_of(const service::NewGroupResult& group) {
  if (const auto error = error_of(group)) return api::status_problem(*error, {}, false).status;
  if (!group.has_leader) return 202;
  return group.outcome.created ? 201 : 200;
}

std::optional<service::Error> error_of(const service::NewGroupResult& group) {
  if (group.outcome.code == service::RegistryCode::kOk) return std::nullopt;
  const Status status = service::status_of(group.outcome.code, group.outcome.text);
  return service::Error{status.code(), status.message(), {}};
}

std::string new_groups_text(const std::vector<service::NewGroupResult>& groups) {
  json::array list;
  for (const service::NewGroupResult& group : groups) {
    json::object out{{"id", group.outcome.group.value}, {"status", status_of(group)}};
    if (const auto error = error_of(group)) out["detail"] = error->detail;
    list.push_back(std::move(out));
  }
  return json::serialize(list) + "\n";
}

std::string recovery_text(const service::RecoveryAnswer& answer, bool dry_run) {
  json::array groups;
  for (const service::RecoveryPlan::Group& group : answer.plan.groups) {
    json::object row{{"id", to_string(group.group)},
                     {"survivor", group.survivor.node().value},
                     {"last_term", to_string(group.last_term)},
                     {"last_index", to_string(group.last_index)},
                     {"lost", api::numbers_json(group.lost)}};
    if (group.is_provisional) row["provisional"] = true;
    if (!dry_run) {
      row["has_leader"] = std::binary_search(answer.led.begin(), answer.led.end(), group.group);
    }
    groups.push_back(std::move(row));
  }
  json::array gone;
  for (const GroupId group : answer.plan.gone) gone.emplace_back(to_string(group));
  std::vector<cluster::KeySpan> emptied;
  std::vector<cluster::KeySpan> refilled;
  std::vector<cluster::KeySpan> inherited;
  for (const registry::FillGap& gap : answer.plan.gaps) {
    auto& without_heir = answer.plan.refilled.contains(gap.start) ? refilled : emptied;
    (gap.heir ? inherited : without_heir).push_back({gap.start, gap.end});
  }
  json::object out{{"dry_run", dry_run},
                   {"complete", answer.plan.is_complete},
                   {"groups", std::move(groups)},
                   {"gone", std::move(gone)},
                   {"removed", api::numbers_json(answer.plan.removed)}};
  if (const NodeId node = answer.plan.registry_survivor) out["registry_survivor"] = node.value;
  if (!dry_run) {
    json::array& unavailable = out["unavailable"].emplace_array();
    for (const GroupId group : answer.plan.unavailable) unavailable.emplace_back(to_string(group));
  }
  std::string text = json::serialize(out);
  text.pop_back();
  if (!refilled.empty()) text += ",\"refilled\":" + spans_text(refilled);
  if (!inherited.empty()) text += ",\"inherited\":" + spans_text(inherited);
  return text + ",\"emptied\":" + spans_text(emptied) + "}\n";
}

std::string set_aside_text(const service::SetAsidePage& page) {
  std::string text = "{\"copies\":[";
  for (const auto& [id, copy] : page.copies) {
    if (!copy) {
      append_to_list(text,
                     json::serialize(json::object{{"id", id}, {"error", copy.status().message()}}));
      continue;
    }
    const cluster::CopyLabel& label = copy->label;
    json::object row{{"id", id},
                     {"group", to_string(copy->group)},
                     {"reason", label.is_remnant ? "missed_split" : "replaced"},
                     {"term", to_string(copy->term)},
                     {"index", to_string(copy->index)},
                     {"bytes", copy->bytes},
                     {"saved", api::time_text(label.saved_ms)}};
    std::string item = json::serialize(row);
    if (label.version > 0)
      item.insert(item.size() - 1, ",\"keys\":" + span_text(label.start, label.end));
    append_to_list(text, item);
  }
  return end_page(std::move(text), page.more ? page.copies.back().first : "");
}

std::string rebuild_text(const service::RebuildAnswer& answer, bool dry_run) {
  std::string text = dry_run ? "{\"dry_run\":true,\"groups\":[" : "{\"dry_run\":false,\"groups\":[";
  for (const registry::KnownGroup& group : answer.plan.groups) {
    if (&group != &answer.plan.groups.front()) text += ',';
    text += "{\"id\":\"" + to_string(group.group) + "\"";
    if (group.version > 0) {
      text += ",\"version\":" + std::to_string(group.version) +
              ",\"keys\":" + span_text(group.start, group.end);
    }
    json::array nodes;
    for (const auto* replicas : {&group.voters, &group.learners}) {
      for (const ReplicaId replica : *replicas) nodes.emplace_back(replica.node().value);
    }
    text += ",\"nodes\":" + json::serialize(nodes) + "}";
  }
  return text + "],\"holes\":" + spans_text(answer.plan.holes) +
         ",\"overlaps\":" + spans_text(answer.plan.overlaps) +
         ",\"silent\":" + json::serialize(api::numbers_json(answer.silent)) + "}\n";
}

}  // namespace multiraft::rest
