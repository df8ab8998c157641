#include "inspect/to_json.h"

#include <boost/json/value_from.hpp>

#include <array>
#include <cstdio>

#include "api/group_id.h"
#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/txn/step.h"
#include "raft/conf_change.h"
#include "registry/codec.h"
#include "registry/command.h"

namespace multiraft::inspect {
namespace {

using boost::json::array;
using boost::json::object;

array ids(const std::vector<ReplicaId>& replicas) {
  array out;
  for (ReplicaId id : replicas) out.emplace_back(to_string(id));
  return out;
}

std::string hex(uint64_t value) {
  std::array<char, 17> text{};
  std::snprintf(text.data(), text.size(), "%016llx", static_cast<unsigned long long>(value));
  return text.data();
}

/// Writes bytes other than printable ASCII as \xNN, because keys may contain anything.
std::string printable(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '\\') {
      out.push_back(c);
    } else {
      std::array<char, 5> text{};
      std::snprintf(text.data(), text.size(), "\\x%02x", static_cast<unsigned char>(c));
      out += text.data();
    }
  }
  return out;
}

std::string_view phase_name(state_dir::NodePhase phase) {
  switch (phase) {
    case state_dir::NodePhase::kJoining:
      return "joining";
    case state_dir::NodePhase::kMember:
      return "member";
    case state_dir::NodePhase::kRemoved:
      return "removed";
    case state_dir::NodePhase::kFounding:
      return "founding";
    case state_dir::NodePhase::kSeparating:
      return "separating";
  }
  return "unknown";
}

std::string_view entry_type_name(raft::EntryType type) {
  switch (type) {
    case raft::EntryType::kNormal:
      return "normal";
    case raft::EntryType::kConfChange:
      return "conf_change";
    case raft::EntryType::kConfChangeV2:
      return "conf_change_v2";
  }
  return "unknown";
}

std::string_view step_name(kv::Step::Kind kind) {
  switch (kind) {
    case kv::Step::Kind::kBegin:
      return "begin";
    case kv::Step::Kind::kLock:
      return "lock";
    case kv::Step::Kind::kCommit:
      return "commit";
    case kv::Step::Kind::kAbort:
      return "abort";
    case kv::Step::Kind::kFinish:
      return "finish";
    case kv::Step::Kind::kForget:
      return "forget";
    case kv::Step::Kind::kCut:
      return "cut";
    case kv::Step::Kind::kUncut:
      return "uncut";
    case kv::Step::Kind::kDecide:
      return "decide";
    case kv::Step::Kind::kReject:
      return "reject";
  }
  return "unknown";
}

std::string_view pin_action_name(kv::PinCommand::Action action) {
  switch (action) {
    case kv::PinCommand::Action::kAdd:
      return "add";
    case kv::PinCommand::Action::kAdvance:
      return "advance";
    case kv::PinCommand::Action::kRenew:
      return "renew";
    case kv::PinCommand::Action::kDrop:
      return "drop";
    case kv::PinCommand::Action::kTrim:
      return "trim";
    case kv::PinCommand::Action::kAdvanceKeys:
      return "advance_keys";
    case kv::PinCommand::Action::kExtend:
      return "extend";
    case kv::PinCommand::Action::kAdvanceShare:
      return "advance_share";
  }
  return "unknown";
}

constexpr std::array<std::string_view, std::variant_size_v<registry::CommandVariant>>
    kRegistryCommands = {
        "Bootstrap",        "RegisterNode",      "CreateGroup",       "AddMember",
        "RemoveMember",     "ReplicaRemoved",    "SetRole",           "UpdateNode",
        "MarkNodeLeaving",  "SetRegistryVoters", "MemberConfirmed",   "RaiseClusterVersion",
        "RestoreRegistry",  "CreateGroups",      "DeleteGroup",       "ReplicasDestroyed",
        "ChangeMembers",    "RemoveNode",        "DrainNode",         "NodeDrained",
        "CancelOperation",  "EnableRanges",      "ReserveSplit",      "SplitDone",
        "DropReservation",  "RecoverGroups",     "LearnGroups",       "PutRule",
        "DeleteRule",       "PausePlacement",    "PlaceReplicas",     "MergeRanges",
        "MergeDecided",     "RangeThawed",       "ResumeMerge",       "KeepBorders",
        "RecordComparison", "RecordCopy",        "GiveUpNodes",       "FillGap",
        "PutUser",          "DeleteUser",        "AddToken",          "RevokeToken",
        "ChangeStore",      "SetEtcdHost",       "RevokeKey",         "ReinstateKey",
        "SetNodeKey",       "UpdateRestore",     "SetNodeLabels",     "CheckedCommand",
        "PutFeed",          "DeleteFeed",        "FeedPinned",        "ReportBackup",
        "DeleteBackup",     "VoteMoved",         "AbandonSuccessors", "SetFeedConsumer",
        "NoteBackupEvent",  "BeginEpoch",        "UpdateFence",       "NoteFirstWrite",
        "NoteFeedRestart"};
// Fails to compile if a command has no name.
static_assert(!kRegistryCommands.back().empty());

object registry_command(std::string_view data) {
  if (data.starts_with(registry::kImportedChange)) return {{"registry", "ImportedChange"}};
  auto command = registry::decode_command(data);
  if (!command) return {{"error", command.status().message()}};
  if (const auto* checked = std::get_if<registry::CheckedCommand>(&*command)) {
    object inner = registry_command(checked->command);
    if (!checked->requester.user.empty()) inner["user"] = printable(checked->requester.user);
    return inner;
  }
  return {{"registry", std::string(kRegistryCommands[command->index()])}};
}

object key_value_command(std::string_view data) {
  kv::CommandView command;
  const kv::ResultCode code = kv::decode_command(data, command);
  if (code != kv::ResultCode::kApplied) {
    return {{"error", std::string(kv::result_code_name(static_cast<uint64_t>(code)))}};
  }
  object out;
  switch (command.kind) {
    case kv::CommandKind::kPut:
      out["put"] = printable(command.key);
      out["value_bytes"] = command.value.size();
      break;
    case kv::CommandKind::kDelete:
      out[command.stamp && command.stamp->sweeps ? "sweep_from" : "delete"] =
          printable(command.key);
      break;
    case kv::CommandKind::kDeleteRange:
      out["delete_from"] = printable(command.key);
      out["delete_to"] = printable(command.end);
      break;
    case kv::CommandKind::kTransaction:
      out["compares"] = command.transaction.compares.size();
      out["operations"] = command.transaction.then.size() + command.transaction.otherwise.size();
      break;
    case kv::CommandKind::kExpire:
      out["expire"] = command.expiring.size();
      break;
    case kv::CommandKind::kCheckpoint:
      out["checkpoint"] = true;
      break;
    case kv::CommandKind::kClaim:
      out["claim_from"] = printable(command.key);
      out["claim_to"] = printable(command.end);
      break;
    case kv::CommandKind::kSplit:
      out["split_at"] = printable(command.split.key);
      out["child"] = api::group_id_json(command.split.child.group);
      break;
    case kv::CommandKind::kFreeze:
      out["freeze_for"] = api::group_id_json(command.merge.left);
      break;
    case kv::CommandKind::kAbsorb:
      out["absorb"] = api::group_id_json(command.merge.right);
      break;
    case kv::CommandKind::kCancelMerge:
      out["cancel_merge_with"] = api::group_id_json(command.merge.right);
      break;
    case kv::CommandKind::kThaw:
      out["thaw"] = true;
      break;
    case kv::CommandKind::kStep: {
      const kv::Step& step = *command.step;
      out["step"] = step_name(step.kind);
      out["begun"] = step.id.begun.value;
      break;
    }
    case kv::CommandKind::kPin: {
      const kv::PinCommand pin = *kv::decode_pin_command(command.value);
      out["pin"] = pin_action_name(pin.action);
      if (pin.pin.is_compact()) out["compact"] = true;
      if (pin.saving_limit_bytes != 0) out["saving_limit_bytes"] = pin.saving_limit_bytes;
      if (pin.action == kv::PinCommand::Action::kTrim) {
        out["rows"] = pin.rows.size();
      } else {
        out[pin.pin.is_feed() ? "feed" : "snapshot"] = std::to_string(pin.pin.id);
      }
      break;
    }
    case kv::CommandKind::kFence: {
      constexpr const char* kActions[] = {"place", "advance", "lift", "write"};
      const kv::FenceCommand fence = *kv::decode_fence_command(command.value);
      out["fence"] = std::to_string(fence.mark.id);
      out["action"] = kActions[static_cast<size_t>(fence.action)];
      if (!fence.writes.empty()) out["rows"] = fence.writes.size();
      break;
    }
    case kv::CommandKind::kStore:
      out["etcd_command"] = command.value.empty() ? 0 : static_cast<uint8_t>(command.value[0]);
      out["bytes"] = command.value.size();
      break;
    case kv::CommandKind::kLoad:
      out["load"] = command.load.rows.size();
      out["revisions_above"] = command.load.floor.value;
      break;
    case kv::CommandKind::kReport:
      out["state_of_node"] = command.report.node.value;
      out["checkpoint"] = command.report.checkpoint.value;
      break;
  }
  if (command.time) out["time_ms"] = command.time.value;
  return out;
}

object conf_change(const log::EntryView& entry) {
  auto change = raft::decode_conf_change(entry.type, entry.data);
  if (!change) return {{"error", change.status().message()}};
  array operations;
  for (const raft::ConfChangeSingle& single : change->changes) {
    operations.push_back(object{{"operation", static_cast<uint64_t>(single.op)},
                                {"replica", to_string(single.replica)}});
  }
  return {{"changes", std::move(operations)},
          {"transition", static_cast<uint64_t>(change->transition)}};
}

}  // namespace

object to_json(const raft::ConfState& conf) {
  object out{{"voters", ids(conf.voters)}};
  if (!conf.voters_outgoing.empty()) out["voters_outgoing"] = ids(conf.voters_outgoing);
  if (!conf.learners.empty()) out["learners"] = ids(conf.learners);
  if (!conf.learners_next.empty()) out["learners_next"] = ids(conf.learners_next);
  if (conf.auto_leave) out["auto_leave"] = true;
  return out;
}

object to_json(const raft::Snapshot& snapshot) {
  return {{"index", snapshot.index.value},
          {"term", snapshot.term.value},
          {"configuration", to_json(snapshot.conf_state)}};
}

object to_json(const raft::HardState& state) {
  return {
      {"term", state.term.value}, {"vote", to_string(state.vote)}, {"commit", state.commit.value}};
}

object to_json(const state_dir::SavedIdentity& facts) {
  return {{"id", facts.node.value},
          {"cluster", hex(facts.cluster.value)},
          {"uuid", hex(facts.uuid.high) + hex(facts.uuid.low)},
          {"phase", std::string(phase_name(facts.phase))},
          {"serial_floor", facts.serial_floor},
          {"boot_count", facts.boot_count},
          {"cluster_version", facts.cluster_version},
          {"registry_floor", facts.registry_floor}};
}

array to_json(const state_dir::KnownNodes& book) {
  array out;
  for (const state_dir::NodeAddress& node : book.nodes) {
    out.push_back(object{{"id", node.node.value}, {"raft", node.raft_address}});
  }
  return out;
}

object to_json(const SegmentReport& segment) {
  object out{{"file", segment.file},
             {"id", segment.id},
             {"state", std::string(segment.state)},
             {"bytes", segment.bytes}};
  if (segment.bytes != segment.made_bytes) out["made_bytes"] = segment.made_bytes;
  if (segment.batches == 0) return out;
  out["batches"] = segment.batches;
  out["records"] = segment.records;
  out["entries"] = segment.entries;
  out["first_sequence"] = segment.first_sequence;
  out["last_sequence"] = segment.last_sequence;
  out["synced"] = segment.synced;
  out["footer"] = segment.footer;
  return out;
}

object to_json(const Damage& damage) {
  object out{{"file", damage.file}, {"offset", damage.offset}, {"what", damage.what}};
  if (!damage.groups.empty()) {
    array groups;
    for (GroupId group : damage.groups) groups.emplace_back(api::group_id_json(group));
    out["groups"] = std::move(groups);
  }
  return out;
}

object to_json(GroupId group, const log::EntryView& entry) {
  object out{{"index", entry.index.value},
             {"term", entry.term.value},
             {"type", std::string(entry_type_name(entry.type))},
             {"bytes", entry.data.size()}};
  if (entry.type != raft::EntryType::kNormal) {
    out["change"] = conf_change(entry);
  } else if (!entry.data.empty()) {
    out["command"] =
        group == GroupId{} ? registry_command(entry.data) : key_value_command(entry.data);
  }
  return out;
}

object to_json(const WalkedRecord& walked) {
  const log::RecordView& record = walked.record;
  object out{{"segment", walked.segment},
             {"offset", walked.offset},
             {"sequence", walked.sequence},
             {"record", std::string(log::record_type_name(record.type))},
             {"group", api::group_id_json(record.group)},
             {"replica", to_string(record.replica)}};
  if (record.hard_state) out["hard_state"] = to_json(*record.hard_state);
  if (record.log_start) out["log_start"] = to_json(*record.log_start);
  if (record.announced) out["announced"] = to_json(*record.announced);
  return out;
}

}  // namespace multiraft::inspect
