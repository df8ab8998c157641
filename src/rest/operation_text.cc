#include "rest/operation_text.h"

#include "api/problem.h"
#include "api/text.h"
#include "base/range_groups.h"
#include "responses/operations.h"
#include "responses/recovery.h"
#include "responses/writer.h"
#include "rest/listing.h"

namespace multiraft::rest {
namespace {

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

responses::Operation operation_response(const service::OperationRecord& operation,
                                        const service::OperationPage& page) {
  const uint32_t total = std::max<uint32_t>(operation.steps_total, 1);
  responses::Operation out{
      .id = operation.id.value,
      .kind = operation_kind_name(operation.kind),
      .group = responses::unless_zero(operation.group.value),
      .node = responses::unless_zero(operation.node.value),
      .state = name_of(operation.state),
      .progress = static_cast<double>(total - std::min(total, operation.steps_left)) / total,
      .steps = {operation.steps_total, operation.steps_left},
      .detail = operation.is_running() ? waits_for(operation) : operation.detail,
      .started = api::time_text(operation.started_ms)};
  if (const auto nodes = page.pending_nodes.find(operation.id); nodes != page.pending_nodes.end()) {
    out.pending_nodes = responses::numbers_of(nodes->second);
  }
  return out;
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
  return responses::body_text(responses::OperationReference{responses::unless_zero(id.value)});
}

std::string operation_text(const service::OperationPage& page) {
  return responses::body_text(operation_response(*page.operations.front(), page));
}

std::string operations_text(const service::OperationPage& page) {
  responses::Operations out;
  for (const auto& each : page.operations)
    out.operations.push_back(operation_response(*each, page));
  if (page.more) out.next_page_token = std::to_string(page.operations.back()->id.value + 1);
  return responses::body_text(out);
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
  std::string text = "[";
  for (const service::NewGroupResult& group : groups) {
    responses::GroupCreation out{group.outcome.group.value, status_of(group)};
    if (const auto error = error_of(group)) out.detail = error->detail;
    append_to_list(text, responses::json_text(out));
  }
  return text + "]\n";
}

std::string recovery_text(const service::RecoveryAnswer& answer, bool dry_run) {
  const service::RecoveryPlan& plan = answer.plan;
  responses::RecoveryResult out{
      .dry_run = dry_run,
      .complete = plan.is_complete,
      .gone = responses::numbers_of(plan.gone),
      .removed = responses::numbers_of(plan.removed),
      .registry_survivor = responses::unless_zero(plan.registry_survivor.value)};
  if (!dry_run) out.unavailable = responses::numbers_of(plan.unavailable);
  for (const service::RecoveryPlan::Group& group : plan.groups) {
    responses::RecoveredGroup row{.id = group.group.value,
                                  .survivor = group.survivor.node().value,
                                  .last_term = group.last_term.value,
                                  .last_index = group.last_index.value,
                                  .lost = responses::numbers_of(group.lost)};
    if (group.is_provisional) row.provisional = true;
    if (!dry_run)
      row.has_leader = std::binary_search(answer.led.begin(), answer.led.end(), group.group);
    out.groups.push_back(std::move(row));
  }
  for (const registry::FillGap& gap : plan.gaps) {
    if (!gap.heir && !plan.refilled.contains(gap.start)) {
      out.emptied.push_back({gap.start, gap.end});
      continue;
    }
    auto& spans = gap.heir ? out.inherited : out.refilled;
    if (!spans) spans.emplace();
    spans->push_back({gap.start, gap.end});
  }
  return responses::body_text(out);
}

std::string set_aside_text(const service::SetAsidePage& page) {
  responses::SetAsideCopies out;
  for (const auto& [id, copy] : page.copies) {
    if (!copy) {
      out.copies.push_back({.id = id, .error = copy.status().message()});
      continue;
    }
    const cluster::CopyLabel& label = copy->label;
    out.copies.push_back({.id = id,
                          .group = copy->group.value,
                          .reason = label.is_remnant ? "missed_split" : "replaced",
                          .term = copy->term.value,
                          .index = copy->index.value,
                          .bytes = copy->bytes,
                          .saved = api::time_text(label.saved_ms)});
    if (label.version > 0) out.copies.back().keys = responses::SpanBounds{label.start, label.end};
  }
  if (page.more) out.next_page_token = page.copies.back().first;
  return responses::body_text(out);
}

std::string rebuild_text(const service::RebuildAnswer& answer, bool dry_run) {
  responses::RebuildResult out{.dry_run = dry_run, .silent = responses::numbers_of(answer.silent)};
  for (const registry::KnownGroup& group : answer.plan.groups) {
    responses::FoundGroup found{.id = group.group.value,
                                .version = responses::unless_zero(group.version)};
    if (found.version) found.keys = responses::SpanBounds{group.start, group.end};
    for (const auto* replicas : {&group.voters, &group.learners}) {
      for (const ReplicaId replica : *replicas) found.nodes.push_back(replica.node().value);
    }
    out.groups.push_back(std::move(found));
  }
  for (const auto& span : answer.plan.holes) out.holes.push_back({span.start, span.end});
  for (const auto& span : answer.plan.overlaps) out.overlaps.push_back({span.start, span.end});
  return responses::body_text(out);
}

}  // namespace multiraft::rest
