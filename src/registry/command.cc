#include "registry/command.h"

#include <algorithm>
#include <iterator>
#include <type_traits>
#include <utility>

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/feature.h"
#include "base/field_codec.h"
#include "registry/targets.h"

namespace multiraft::registry {
namespace {

constexpr uint8_t kCommandVersion = 1;
constexpr uint8_t kCheckedCommandNumber = 52;
static_assert(std::is_same_v<std::variant_alternative_t<kCheckedCommandNumber - 1, CommandVariant>,
                             CheckedCommand>);
constexpr std::string_view kDenialPrefix = "the registry has denied the change, because ";

bool creates_stores(const CreateGroups& c) {
  return std::any_of(c.groups.begin(), c.groups.end(),
                     [](const NewGroup& group) { return group.store.has_value(); });
}

bool sets_request_limits(const CreateGroups& c) {
  return std::ranges::any_of(c.groups, [](const NewGroup& group) {
    return group.store && group.store->settings.chosen_limits;
  });
}

bool has_targets(const CreateGroups& c) {
  return std::ranges::any_of(c.groups,
                             [](const NewGroup& group) { return group.target_voters != 0; });
}

bool has_managed_groups(const CreateGroups& c) {
  return std::ranges::any_of(c.groups, &NewGroup::is_managed);
}

bool has_snapshot_formats(const CreateGroups& c) {
  return std::ranges::any_of(
      c.groups, [](const NewGroup& group) { return group.snapshot_format.has_value(); });
}

bool concerns_automatic_boundaries(const RegistryCommand& command) {
  if (const auto* split = std::get_if<ReserveSplit>(&command)) return split->is_automatic;
  if (const auto* merge = std::get_if<MergeRanges>(&command)) return merge->expects_automatic;
  const auto* keep = std::get_if<KeepBorders>(&command);
  return keep && keep->action != KeepBorders::Action::kStick;
}

bool shares(const PutFeed& c) { return !c.boundaries.empty() || c.is_by_user; }

bool concerns_shared_feeds(const RegistryCommand& command) {
  if (const auto* put = std::get_if<PutFeed>(&command)) return shares(*put);
  if (const auto* set = std::get_if<SetFeedConsumer>(&command)) return set->part.has_value();
  if (const auto* note = std::get_if<NoteFeedRestart>(&command)) return note->part.has_value();
  const auto* deletion = std::get_if<DeleteFeed>(&command);
  return deletion && !deletion->by_user.empty();
}

/// Lists the fields of every command, in the order of their encoding.
template <class Io>
struct CommandFields {
  Io& io;
  /// True if optional fields follow. The encoder writes them only if they are needed.
  bool continues([[maybe_unused]] bool are_needed) const {
    if constexpr (Io::kDecodes) {
      return io.in.remaining() > 0;
    } else {
      return are_needed;
    }
  }
  /// A last field that is encoded only if it does not have its default value.
  template <class T>
  void unless_default(T& field) {
    if (!continues(field != T{})) return;
    io(field);
    io.require(field != T{});
  }
  void last(Precondition& precondition) {
    if (!continues(precondition.kind != Precondition::Kind::kNone)) return;
    io(precondition);
    io.require(precondition.kind != Precondition::Kind::kNone);
  }
  void operator()(Bootstrap& c) {
    io(c.cluster, c.node, c.uuid, c.raft_address, c.api_address, c.initial_group, c.versions);
  }
  void operator()(RegisterNode& c) {
    io(c.node, c.uuid, c.replaces, c.raft_address, c.api_address, c.initial_group, c.versions);
    unless_default(c.keeps_majorities);
  }
  void operator()(CreateGroup& c) {
    io(c.group, c.nodes);
    unless_default(c.created_ms);
  }
  void operator()(AddMember& c) { io(c.group, c.node, c.voter); }
  void operator()(RemoveMember& c) { io(c.group, c.node); }
  void operator()(ReplicaRemoved& c) { io(c.group, c.replica); }
  void operator()(SetRole& c) { io(c.group, c.replica, c.voter); }
  void operator()(UpdateNode& c) { io(c.node, c.uuid, c.raft_address, c.api_address, c.versions); }
  void operator()(MarkNodeLeaving& c) { io(c.node); }
  void operator()(SetRegistryVoters& c) { io(c.voters); }
  void operator()(MemberConfirmed& c) { io(c.group, c.replica, c.voter); }
  void operator()(RaiseClusterVersion& c) { io(c.version); }
  void operator()(RestoreRegistry& c) {
    io(c.node, c.uuid, c.replica, c.state, c.new_cluster, c.survivors);
  }
  void operator()(CreateGroups& c) {
    io(c.groups);
    // Stores, targets and formats follow the list of groups only if there are any, so that older
    // versions can read the other commands.
    const bool has_marks = has_managed_groups(c) || c.created_ms != 0;
    const bool has_formats = has_snapshot_formats(c) || has_marks;
    if (!continues(creates_stores(c) || has_targets(c) || has_formats)) return;
    for (NewGroup& group : c.groups) io(group.store);
    if (!continues(has_targets(c) || has_formats)) return io.require(creates_stores(c));
    for (NewGroup& group : c.groups) io(group.target_voters);
    if (!continues(has_formats)) return io.require(has_targets(c));
    for (NewGroup& group : c.groups) io(group.snapshot_format);
    if (!continues(has_marks)) return io.require(has_snapshot_formats(c));
    for (NewGroup& group : c.groups) io(group.is_managed);
    unless_default(c.created_ms);
    io.require(has_managed_groups(c) || c.created_ms != 0);
  }
  void operator()(DeleteGroup& c) {
    io(c.group, c.now_ms);
    last(c.precondition);
  }
  void operator()(ReplicasDestroyed& c) { io(c.replicas); }
  void operator()(ChangeMembers& c) { io(c.group, c.whole, c.node_stays, c.members, c.now_ms); }
  void operator()(RemoveNode& c) { io(c.node, c.successors, c.now_ms); }
  void operator()(DrainNode& c) { io(c.node, c.drain, c.now_ms); }
  void operator()(NodeDrained& c) { io(c.node); }
  void operator()(CancelOperation& c) { io(c.operation); }
  void operator()(EnableRanges& c) { io(c.nodes); }
  void operator()(ReserveSplit& c) {
    io(c.range, c.version, c.term, c.voters, c.learners);
    unless_default(c.is_automatic);
  }
  void operator()(SplitDone& c) { io(c.range, c.offspring, c.key, c.version); }
  void operator()(DropReservation& c) { io(c.range, c.term); }
  void operator()(RecoverGroups& c) {
    io(c.survivors);
    unless_default(c.keeps_takeovers);
  }
  void operator()(LearnGroups& c) { io(c.groups); }
  void operator()(PutRule& c) {
    io(c.rule);
    last(c.precondition);
  }
  void operator()(DeleteRule& c) {
    io(c.id);
    last(c.precondition);
  }
  void operator()(PausePlacement& c) { io(c.paused); }
  void operator()(PlaceReplicas& c) { io(c.group, c.expected, c.changes, c.now_ms); }
  void operator()(MergeRanges& c) {
    io(c.left, c.right, c.left_version, c.right_version, c.now_ms);
    unless_default(c.expects_automatic);
  }
  void operator()(MergeDecided& c) { io(c.left, c.version, c.absorbed, c.why); }
  void operator()(RangeThawed& c) { io(c.right, c.version); }
  void operator()(ResumeMerge& c) { io(c.left, c.right, c.left_version, c.right_version); }
  void operator()(KeepBorders& c) {
    io(c.keys, c.seconds, c.now_ms);
    unless_default(c.action);
  }
  void operator()(RecordComparison& c) {
    io(c.group, c.version, c.members, c.agreement, c.differing, c.damaged);
    unless_default(c.agreeing);
  }
  void operator()(RecordCopy& c) { io(c.group, c.node); }
  void operator()(GiveUpNodes& c) { io(c.nodes, c.successors); }
  void operator()(FillGap& c) {
    io(c.start, c.end, c.lost, c.lost_version, c.heir, c.nodes);
    unless_default(c.emptied_ms);
  }
  void operator()(PutUser& c) {
    io(c.name, c.grants);
    last(c.precondition);
  }
  void operator()(DeleteUser& c) {
    io(c.name);
    last(c.precondition);
  }
  void operator()(AddToken& c) { io(c.user, c.token); }
  void operator()(RevokeToken& c) { io(c.user, c.id); }
  void operator()(ChangeStore& c) {
    io(c.group, c.change.port, c.change.quota_bytes, c.change.compact_after_s, c.change.progress_s,
       c.change.client_ca, c.change.requests_per_s, c.change.ends_restoration);
    const auto has_precondition = [&c] { return c.precondition.kind != Precondition::Kind::kNone; };
    if (!continues(c.change.snapshot_format || has_precondition() || c.change.sets_limits()))
      return;
    io(c.change.snapshot_format);
    if (!continues(has_precondition() || c.change.sets_limits())) {
      return io.require(c.change.snapshot_format.has_value());
    }
    io(c.precondition);
    if (!continues(c.change.sets_limits())) return io.require(has_precondition());
    io(c.change.max_txn_ops, c.change.max_request_bytes);
    io.require(c.change.sets_limits());
  }
  void operator()(SetEtcdHost& c) { io(c.node, c.uuid, c.host); }
  void operator()(RevokeKey& c) { io(c.revocation); }
  void operator()(ReinstateKey& c) { io(c.fingerprint); }
  void operator()(SetNodeKey& c) { io(c.node, c.uuid, c.fingerprint); }
  void operator()(UpdateRestore& c) { io(c); }
  void operator()(SetNodeLabels& c) { io(c.node, c.uuid, c.labels); }
  void operator()(PutFeed& c) {
    io(c.name, c.start, c.end, c.user, c.now_ms);
    if (!continues(c.makes_compact || shares(c))) return;
    io(c.makes_compact);
    if (!continues(shares(c))) return io.require(c.makes_compact);
    io(c.boundaries, c.is_by_user);
    io.require(shares(c));
  }
  void operator()(SetFeedConsumer& c) {
    io(c.number, c.expected, c.wanted);
    unless_default(c.part);
  }
  void operator()(NoteFeedRestart& c) {
    io(c.number, c.ended, c.clears_owner);
    unless_default(c.part);
  }
  void operator()(DeleteFeed& c) {
    io(c.name);
    unless_default(c.by_user);
  }
  void operator()(FeedPinned& c) { io(c.number); }
  void operator()(ReportBackup& c) {
    io(c.name, c.location, c.follower, c.replaces, c.restore_point_ms, c.max_age_seconds, c.now_ms);
    if (!continues(c.progress || c.checks)) return;
    io(c.progress);
    unless_default(c.checks);
    io.require(c.progress || c.checks);
  }
  void operator()(BeginEpoch& c) { io(c.previous, c.id, c.cause, c.now_ms); }
  void operator()(UpdateFence& c) { io(c); }
  void operator()(NoteFirstWrite& /*c*/) {}
  void operator()(NoteBackupEvent& c) {
    io(c.name, c.type, c.location_id, c.message, c.requests_base, c.now_ms);
  }
  void operator()(DeleteBackup& c) { io(c.name); }
  void operator()(VoteMoved& c) { io(c.group, c.from, c.to, c.is_demotion); }
  void operator()(AbandonSuccessors& c) { io(c.unreachable, c.impaired, c.alive); }
  void operator()(CheckedCommand& c) {
    io(c.requester.user, c.requester.token_id, c.requester.fingerprint, c.requester.role,
       c.command);
    io.require(c.command.size() >= 2 &&
               static_cast<uint8_t>(c.command[1]) != kCheckedCommandNumber);
  }
};

/// The commands up to this number exist in clusters of this version.
struct Addition {
  size_t last_number;
  uint32_t version;
};
constexpr Addition kAdditions[] = {
    {13, kFirstClusterVersion},                    // Up to RestoreRegistry.
    {36, version_of(Feature::kRanges)},            // KeepBorders.
    {38, version_of(Feature::kComparisons)},       // RecordCopy.
    {40, version_of(Feature::kRecoveryRemovals)},  // FillGap.
    {44, version_of(Feature::kUsers)},             // RevokeToken.
    {46, version_of(Feature::kStores)},            // SetEtcdHost.
    {49, version_of(Feature::kRevocations)},       // SetNodeKey.
    {50, version_of(Feature::kRestoreRecords)},    // UpdateRestore.
    {51, version_of(Feature::kZones)},             // SetNodeLabels.
    {52, version_of(Feature::kCheckedCallers)},    // CheckedCommand.
    {55, version_of(Feature::kPins)},              // FeedPinned.
    {57, version_of(Feature::kBackups)},           // DeleteBackup.
    {59, version_of(Feature::kKeptVoters)},        // AbandonSuccessors.
    {60, version_of(Feature::kFeedConsumers)},     // SetFeedConsumer.
    {61, version_of(Feature::kBackupDetails)},     // NoteBackupEvent.
    {62, version_of(Feature::kEpochs)},            // BeginEpoch.
    {63, version_of(Feature::kWriteFences)},       // UpdateFence.
    {64, version_of(Feature::kRisingLoads)},       // NoteFirstWrite.
    {65, version_of(Feature::kFeedProgress)},      // NoteFeedRestart.
};
static_assert(std::end(kAdditions)[-1].last_number == std::variant_size_v<CommandVariant>);

/// Returns an empty command with this number: its position in the variant, from 1.
template <size_t I = 0>
bool make_command(uint8_t kind, RegistryCommand& command) {
  if constexpr (I == std::variant_size_v<CommandVariant>) {
    return false;
  } else {
    if (kind != I + 1) return make_command<I + 1>(kind, command);
    command.emplace<I>();
    return true;
  }
}

}  // namespace

RegistryCommand::RegistryCommand() = default;
RegistryCommand::RegistryCommand(const RegistryCommand&) = default;
RegistryCommand::RegistryCommand(RegistryCommand&&) noexcept = default;
RegistryCommand& RegistryCommand::operator=(const RegistryCommand&) = default;
RegistryCommand& RegistryCommand::operator=(RegistryCommand&&) noexcept = default;
RegistryCommand::~RegistryCommand() = default;

bool RegistryCommand::operator==(const RegistryCommand& other) const {
  return static_cast<const CommandVariant&>(*this) == static_cast<const CommandVariant&>(other);
}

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
    case RegistryCode::kWrongLocation:
    case RegistryCode::kWrongEpoch:
    case RegistryCode::kWrongHead:
    case RegistryCode::kFenceOverlaps:
    case RegistryCode::kFenceTakenOver:
    case RegistryCode::kPreconditionFailed:
      return {StatusCode::kConflict, text};
    case RegistryCode::kExhausted:
      // Not kOverloaded, because a retry does not help until something else has changed.
      return {StatusCode::kConflict, text};
    case RegistryCode::kStaleDecision:
      return {StatusCode::kUnavailable, text};
    case RegistryCode::kDenied:
      return {StatusCode::kInvalidArgument,
              std::string(kDenialPrefix) + text + "; ask an admin for access"};
  }
  return {StatusCode::kInternal, "unknown outcome of a registry command"};
}

bool is_denial(const Status& status) {
  return status.code() == StatusCode::kInvalidArgument &&
         status.message().starts_with(kDenialPrefix);
}

uint32_t version_needed(const RegistryCommand& command) {
  if (precondition_of(command)) return version_of(Feature::kConditionalChanges);
  const auto* creation = std::get_if<CreateGroups>(&command);
  const auto* update = std::get_if<ChangeStore>(&command);
  if ((update && update->change.sets_limits()) || (creation && sets_request_limits(*creation))) {
    return version_of(Feature::kStoreRequestLimits);
  }
  if (update && update->change.snapshot_format) return version_of(Feature::kEtcdSnapshots);
  if (creation && creation->created_ms != 0) return version_of(Feature::kGroupFloors);
  if (const auto* one = std::get_if<CreateGroup>(&command); one && one->created_ms != 0) {
    return version_of(Feature::kGroupFloors);
  }
  if (const auto* result = std::get_if<RecordComparison>(&command);
      result && !result->agreeing.empty()) {
    return version_of(Feature::kSuspectReplicas);
  }
  if (creation && has_managed_groups(*creation)) return version_of(Feature::kGrowingGroups);
  if (creation && has_snapshot_formats(*creation)) return version_of(Feature::kEtcdSnapshots);
  if (creation && has_targets(*creation)) return version_of(Feature::kVoterTargets);
  if (creation && creates_stores(*creation)) return version_of(Feature::kStores);
  if (const auto* join = std::get_if<RegisterNode>(&command); join && join->keeps_majorities) {
    return version_of(Feature::kSafeReplacements);
  }
  if (const auto* recovery = std::get_if<RecoverGroups>(&command);
      recovery && recovery->keeps_takeovers) {
    return version_of(Feature::kSingleTakeovers);
  }
  if (const auto* gap = std::get_if<FillGap>(&command); gap && gap->emptied_ms != 0) {
    return version_of(Feature::kAcceptedLosses);
  }
  const auto* restore = std::get_if<UpdateRestore>(&command);
  if (restore && restore->action == UpdateRestore::Action::kAdopt) {
    return version_of(Feature::kAcceptedLosses);
  }
  if (restore && restore->action == UpdateRestore::Action::kReservePorts) {
    return version_of(Feature::kRestoredPorts);
  }
  if (concerns_shared_feeds(command)) return version_of(Feature::kSharedFeeds);
  if (const auto* feed = std::get_if<PutFeed>(&command); feed && feed->makes_compact) {
    return version_of(Feature::kCompactFeeds);
  }
  const auto* report = std::get_if<ReportBackup>(&command);
  if (report && report->checks) return version_of(Feature::kBackupChecks);
  if (report && report->progress) return version_of(Feature::kBackupDetails);
  if (const auto* event = std::get_if<NoteBackupEvent>(&command);
      event && event->type == NoteBackupEvent::Type::kPointRequested) {
    return version_of(Feature::kBackupChecks);
  }
  if (concerns_automatic_boundaries(command)) return version_of(Feature::kTinyMerges);
  if (const auto* user = std::get_if<PutUser>(&command);
      user && auth::has_backup_role(user->grants)) {
    return version_of(Feature::kBackups);
  }
  const Addition* addition = kAdditions;
  while (addition->last_number < command.index() + 1) ++addition;
  return addition->version;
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
                                                " is not known to this version of multiraft");
  }
  FieldDecoder io{in};
  std::visit(CommandFields<FieldDecoder>{io}, command);
  if (!in.complete()) return Status(StatusCode::kCorruption, "malformed registry command");
  // A replica must also stop at a command of a newer version if that has a requester.
  if (const auto* checked = std::get_if<CheckedCommand>(&command)) {
    MR_RETURN_IF_ERROR(decode_command(checked->command).status());
  }
  return command;
}

ApplyResult encode_outcome(const RegistryOutcome& outcome) {
  std::string bytes;
  if (outcome.code == RegistryCode::kOk) {
    bytes = encode_fields(outcome.replica, outcome.serial_floor);
    // Older programs do not know the rest, and cannot have proposed commands that need it.
    if (outcome.operation || !outcome.groups.empty()) {
      bytes += encode_fields(outcome.operation, outcome.groups);
    }
  } else {
    if (outcome.code == RegistryCode::kInProgress) bytes = encode_fields(outcome.operation);
    bytes += outcome.text;
  }
  return {static_cast<uint64_t>(outcome.code), SharedBytes::copy_of(bytes)};
}

Result<RegistryOutcome> decode_outcome(const ApplyResult& result) {
  RegistryOutcome outcome;
  outcome.code = static_cast<RegistryCode>(result.code);
  ByteReader in(result.data);
  FieldDecoder io{in};
  if (outcome.code != RegistryCode::kOk) {
    if (outcome.code == RegistryCode::kInProgress) io(outcome.operation);
    outcome.text = in.bytes(in.remaining());
  } else {
    io(outcome.replica, outcome.serial_floor);
    if (in.remaining() > 0) {
      io(outcome.operation, outcome.groups);
      io.require(outcome.operation || !outcome.groups.empty());
    }
  }
  if (!in.complete()) return Status(StatusCode::kInternal, "malformed response from the registry");
  return outcome;
}

}  // namespace multiraft::registry
