#include "registry/command.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.h"
#include "base/field_codec.h"

namespace multiraft::registry {
namespace {

constexpr uint8_t kCommandVersion = 1;

bool creates_stores(const CreateGroups& c) {
  return std::any_of(c.groups.begin(), c.groups.end(),
                     [](const NewGroup& group) { return group.store.has_value(); });
}

// The stores follow the list of groups only if there are any, so older programs can read the rest.
bool has_stores(FieldEncoder&, const CreateGroups& c) { return creates_stores(c); }
bool has_stores(FieldDecoder& io, const CreateGroups&) { return io.in.remaining() > 0; }
void check_stores(FieldEncoder&, const CreateGroups&) {}
void check_stores(FieldDecoder& io, const CreateGroups& c) {
  if (!creates_stores(c)) io.in.fail();
}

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
  void operator()(CreateGroups& c) {
    io(c.groups);
    if (!has_stores(io, c)) return;
    for (NewGroup& group : c.groups) {
      if (is_present(group.store)) fields(io, *group.store);
    }
    check_stores(io, c);
  }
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
  void operator()(ChangeStore& c) {
    io(c.group);
    optional(c.change.port);
    optional(c.change.quota_bytes);
    optional(c.change.compact_after_s);
    optional(c.change.progress_s);
    optional(c.change.client_ca);
    optional(c.change.requests_per_s);
    io(c.change.ends_restoration);
  }
  void operator()(SetEtcdHost& c) {
    io(c.node);
    io(c.uuid);
    io(c.host);
  }

  /// A flag says whether the value follows.
  template <class T>
  bool is_present(std::optional<T>& value) {
    bool present = value.has_value();
    io(present);
    if (present && !value) value.emplace();
    return present;
  }
  template <class T>
  void optional(std::optional<T>& value) {
    if (is_present(value)) io(*value);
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
    kUsersVersion,
    kStoresVersion,
    kStoresVersion};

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

uint32_t version_needed(const RegistryCommand& command) {
  const auto* creation = std::get_if<CreateGroups>(&command);
  return creation && creates_stores(*creation) ? kStoresVersion : kVersionNeeded[command.index()];
}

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
