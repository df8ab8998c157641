#include "registry/command.h"

#include <array>
#include <utility>

#include "base/bytes.h"
#include "base/field_codec.h"

namespace multiraft::registry {
namespace {

constexpr uint8_t kCommandVersion = 1;

/// Lists the fields of every command, in the order of their encoding.
template <class Io>
struct CommandFields {
  Io& io;
  void operator()(Bootstrap& c) {
    io(c.cluster);
    io(c.node);
    io(c.uuid);
    io(c.raft_address);
    io(c.api_address);
    io(c.initial_group);
    io(c.versions);
  }
  void operator()(RegisterNode& c) {
    io(c.node);
    io(c.uuid);
    io(c.replaces);
    io(c.raft_address);
    io(c.api_address);
    io(c.initial_group);
    io(c.versions);
  }
  void operator()(CreateGroup& c) {
    io(c.group);
    io(c.nodes);
  }
  void operator()(AddMember& c) {
    io(c.group);
    io(c.node);
    io(c.voter);
  }
  void operator()(RemoveMember& c) {
    io(c.group);
    io(c.node);
  }
  void operator()(ReplicaRemoved& c) {
    io(c.group);
    io(c.replica);
  }
  void operator()(SetRole& c) {
    io(c.group);
    io(c.replica);
    io(c.voter);
  }
  void operator()(UpdateNode& c) {
    io(c.node);
    io(c.uuid);
    io(c.raft_address);
    io(c.api_address);
    io(c.versions);
  }
  void operator()(MarkNodeLeaving& c) { io(c.node); }
  void operator()(SetRegistryVoters& c) { io(c.voters); }
  void operator()(MemberConfirmed& c) {
    io(c.group);
    io(c.replica);
    io(c.voter);
  }
  void operator()(RaiseClusterVersion& c) { io(c.version); }
  void operator()(RestoreRegistry& c) {
    io(c.node);
    io(c.uuid);
    io(c.replica);
    io(c.state);
    io(c.new_cluster);
    io(c.survivors);
  }
  void operator()(CreateGroups& c) { io(c.groups); }
  void operator()(DeleteGroup& c) {
    io(c.group);
    io(c.now_ms);
  }
  void operator()(ReplicasDestroyed& c) { io(c.replicas); }
  void operator()(ChangeMembers& c) {
    io(c.group);
    io(c.whole);
    io(c.node_stays);
    io(c.members);
    io(c.now_ms);
  }
  void operator()(RemoveNode& c) {
    io(c.node);
    io(c.successors);
    io(c.now_ms);
  }
  void operator()(DrainNode& c) {
    io(c.node);
    io(c.drain);
    io(c.now_ms);
  }
  void operator()(NodeDrained& c) { io(c.node); }
  void operator()(CancelOperation& c) { io(c.operation); }
  void operator()(EnableRanges& c) { io(c.nodes); }
  void operator()(ReserveSplit& c) {
    io(c.range);
    io(c.version);
    io(c.term);
    io(c.voters);
    io(c.learners);
  }
  void operator()(SplitDone& c) {
    io(c.range);
    io(c.offspring);
    io(c.key);
    io(c.version);
  }
  void operator()(DropReservation& c) {
    io(c.range);
    io(c.term);
  }
  void operator()(RecoverGroups& c) { io(c.survivors); }
  void operator()(LearnGroups& c) { io(c.groups); }
  void operator()(PutRule& c) { fields(io, c.rule); }
  void operator()(DeleteRule& c) { io(c.id); }
  void operator()(PausePlacement& c) { io(c.paused); }
  void operator()(PlaceReplicas& c) {
    io(c.group);
    io(c.expected);
    io(c.changes);
    io(c.now_ms);
  }
  void operator()(MergeRanges& c) {
    io(c.left);
    io(c.right);
    io(c.left_version);
    io(c.right_version);
    io(c.now_ms);
  }
  void operator()(MergeDecided& c) {
    io(c.left);
    io(c.version);
    io(c.absorbed);
    io(c.why);
  }
  void operator()(RangeThawed& c) {
    io(c.right);
    io(c.version);
  }
  void operator()(ResumeMerge& c) {
    io(c.left);
    io(c.right);
    io(c.left_version);
    io(c.right_version);
  }
  void operator()(KeepBorders& c) {
    io(c.keys);
    io(c.seconds);
    io(c.now_ms);
  }
  void operator()(RecordComparison& c) {
    io(c.group);
    io(c.version);
    io(c.members);
    io(c.agreement);
    io(c.differing);
    io(c.damaged);
  }
  void operator()(RecordCopy& c) {
    io(c.group);
    io(c.node);
  }
  void operator()(GiveUpNodes& c) {
    io(c.nodes);
    io(c.successors);
  }
  void operator()(FillGap& c) {
    io(c.start);
    io(c.end);
    io(c.lost);
    io(c.lost_version);
    io(c.heir);
    io(c.nodes);
  }
  void operator()(PutUser& c) {
    io(c.name);
    io(c.grants);
  }
  void operator()(DeleteUser& c) { io(c.name); }
  void operator()(AddToken& c) {
    io(c.user);
    fields(io, c.token);
  }
  void operator()(RevokeToken& c) {
    io(c.user);
    io(c.id);
  }
};

/// For each command, by its number minus 1.
constexpr std::array<uint32_t, std::variant_size_v<RegistryCommand>> kVersionNeeded = {
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    1,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    2,
    kComparisonsVersion,
    kComparisonsVersion,
    kGivingUpVersion,
    kGivingUpVersion,
    kUsersVersion,
    kUsersVersion,
    kUsersVersion,
    kUsersVersion};

/// Returns an empty command with this number: its position in the variant, from 1.
template <size_t I = 0>
bool make_command(uint8_t kind, RegistryCommand& command) {
  if constexpr (I == std::variant_size_v<RegistryCommand>) {
    return false;
  } else {
    if (kind != I + 1) return make_command<I + 1>(kind, command);
    command.emplace<I>();
    return true;
  }
}

Status malformed_outcome() { return {StatusCode::kInternal, "malformed answer of the registry"}; }

}  // namespace

Status RegistryOutcome::status() const { return status_of(code, text); }

Status status_of(RegistryCode code, const std::string& text) {
  switch (code) {
    case RegistryCode::kOk:
      return Status::ok();
    case RegistryCode::kInvalid:
      return {StatusCode::kInvalidArgument, text};
    case RegistryCode::kNotFound:
      return {StatusCode::kNotFound, text};
    case RegistryCode::kConflict:
    case RegistryCode::kInProgress:
    case RegistryCode::kMerging:
      return {StatusCode::kConflict, text};
    case RegistryCode::kExhausted:
      // Not kOverloaded, because a retry does not help until something else has changed.
      return {StatusCode::kConflict, text};
    case RegistryCode::kStaleDecision:
      return {StatusCode::kUnavailable, text};
  }
  return {StatusCode::kInternal, "unknown outcome of a registry command"};
}

uint32_t version_needed(const RegistryCommand& command) { return kVersionNeeded[command.index()]; }

SharedBytes encode_command(const RegistryCommand& command) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kCommandVersion);
  out.u8(static_cast<uint8_t>(command.index() + 1));
  FieldEncoder io{out};
  RegistryCommand copy = command;
  std::visit(CommandFields<FieldEncoder>{io}, copy);
  return SharedBytes::copy_of(bytes);
}

Result<RegistryCommand> decode_command(std::string_view bytes) {
  ByteReader in(bytes);
  const uint8_t version = in.u8();
  const uint8_t number = in.u8();
  if (in.failed()) return Status(StatusCode::kCorruption, "malformed registry command");
  RegistryCommand command;
  if (version != kCommandVersion || !make_command(number, command)) {
    return Status(StatusCode::kUnsupported, "registry command " + std::to_string(number) +
                                                " of version " + std::to_string(version) +
                                                " is not known to this program");
  }
  FieldDecoder io{in};
  std::visit(CommandFields<FieldDecoder>{io}, command);
  if (!in.complete()) return Status(StatusCode::kCorruption, "malformed registry command");
  return command;
}

ApplyResult encode_outcome(const RegistryOutcome& outcome) {
  ApplyResult result;
  result.code = static_cast<uint64_t>(outcome.code);
  std::string bytes;
  if (outcome.code == RegistryCode::kOk) {
    ByteWriter out(bytes);
    out.u64(outcome.replica.value);
    out.u32(outcome.serial_floor);
    // Older programs do not know the rest, and cannot have proposed commands that need it.
    if (outcome.operation || !outcome.groups.empty()) {
      FieldEncoder io{out};
      io(outcome.operation);
      io(outcome.groups);
    }
  } else {
    ByteWriter out(bytes);
    if (outcome.code == RegistryCode::kInProgress) out.u64(outcome.operation.value);
    out.bytes(outcome.text);
  }
  result.data = SharedBytes::copy_of(bytes);
  return result;
}

Result<RegistryOutcome> decode_outcome(const ApplyResult& result) {
  RegistryOutcome outcome;
  outcome.code = static_cast<RegistryCode>(result.code);
  ByteReader in(result.data);
  if (outcome.code != RegistryCode::kOk) {
    outcome.text = result.data.view();
    if (outcome.code != RegistryCode::kInProgress) return outcome;
    outcome.operation.value = in.u64();
    if (in.failed()) return malformed_outcome();
    outcome.text.erase(0, sizeof(uint64_t));
    return outcome;
  }
  outcome.replica.value = in.u64();
  outcome.serial_floor = in.u32();
  if (!in.failed() && in.remaining() > 0) {
    FieldDecoder io{in};
    io(outcome.operation);
    io(outcome.groups);
    if (!outcome.operation && outcome.groups.empty()) return malformed_outcome();
  }
  if (!in.complete()) return malformed_outcome();
  return outcome;
}

}  // namespace multiraft::registry
