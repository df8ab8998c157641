#pragma once
// The features that depend on the cluster version (docs/adr/0016-the-cluster-version.md).
//
// This list changes often, so only source files include it. tests/compat/test_version_table.py
// checks that no header does.

#include <cstdint>

#include "base/cluster_version.h"

namespace multiraft {

/// The value of a feature is the first cluster version that allows it. A gate in a state machine
/// stays forever, because old logs are replayed. A feature that nothing names is deleted.
enum class Feature : uint32_t {
  kRanges = 2,            ///< The sharded keyspace, with its splits and merges.
  kMemberOperations = 2,  ///< Changes of members as operations, drains, and placement rules.

  kTransactionSteps = 3,      ///< Transactions across ranges, and fences.
  kKeepingAbsorb = 3,         ///< A merge keeps the idempotency keys of both ranges.
  kStores = 3,                ///< etcd stores.
  kUsers = 3,                 ///< Users and their tokens.
  kComparisons = 3,           ///< The registry records the results of comparisons of replicas.
  kRecoveryRemovals = 3,      ///< A recovery can remove nodes and replace ranges.
  kOptionalInitialGroup = 3,  ///< A node joins even if group 1 is full or deleted.
  kPromotionFirst = 3,        ///< A learner is promoted before a leaving voter is removed.

  kStamps = 4,            ///< Commands with a kv::Stamp, which Idempotency-Time needs.
  kCounters = 4,          ///< The operation `add`.
  kRefills = 4,           ///< A recovery fills a lost range from a remnant.
  kRestoreRecords = 4,    ///< The registry records restores.
  kRevocations = 4,       ///< The registry records the keys of nodes, and revoked keys.
  kRecoveryMarks = 4,     ///< The registry records which replicas a recovery has discarded.
  kVoterTargets = 4,      ///< A group regains the voters that it has lost.
  kFormerPorts = 4,       ///< The registry records the former ports of stores.
  kEtcdSnapshots = 4,     ///< A store can write snapshots in etcd's format.
  kRegistrySections = 4,  ///< The registry's snapshot has sections after the users.

  kCheckedCallers = 5,    ///< The registry checks the user who asks for a change.
  kZones = 5,             ///< The registry records the labels of nodes, and spreads voters by them.
  kSafeReplacements = 5,  ///< The replacement of a disk waits if a group would lose its majority.
  kTinyMerges = 5,        ///< The registry marks the boundaries that the cluster has chosen.
  kCounts = 5,            ///< The comparison `count`, span locks, and puts that keep their TTL.
  kShortCommits = 5,      ///< Transactions with a ticket, and forget steps for several records.
  kPins = 5,              ///< Snapshots of the keyspace, feeds and checkpoints.
  kBackups = 5,           ///< The registry records backups, and users can have the role `backup`.
  kCheckedSurplus = 5,    ///< A range keeps a surplus voter if another one turns out to be gone.
  kInlineResponses = 5,   ///< RocksDB keeps small responses only in its index of idempotency keys.
  kSingleTakeovers = 5,   ///< A recovery does not replace the takeover of a concurrent one.
  kSeals = 5,             ///< The removal of a node recovers an empty group 1.
  kRecoveryCleanup = 5,   ///< A recovery drops all merged ranges, and lets leaving nodes finish.

  kSavingLimits = 6,     ///< An entry that would save too many old values drops the pins instead.
  kIdleForgetting = 6,   ///< A group without keyed writes forgets its remembered requests.
  kKeptVoters = 6,       ///< A live voter leaves only in the change that promotes its successor.
  kSharedLocks = 6,      ///< Transactions across ranges share their locks for reads and adds.
  kLongRetention = 6,    ///< A busy range remembers its requests for longer.
  kCompactFeeds = 6,     ///< Feeds that keep only tombstones, and catch up by scanning.
  kFeedConsumers = 6,    ///< A feed records its one consumer.
  kListedSnapshots = 6,  ///< Snapshots can be listed, and end with their user.
  kBackupDetails = 6,    ///< The record of a backup says what can be restored, and has events.
  kNoInitialGroup = 6,   ///< A cluster can be created without any explicit group.

  kEpochs = 7,        ///< The registry records which history of the cluster this is.
  kWriteFences = 7,   ///< A rollback closes a span of keys to other writers.
  kRisingLoads = 7,   ///< A load gives new ETags to keys that the cluster may have had before.
  kBackupChecks = 7,  ///< The record of a backup has its gaps, and the results of its own checks.
  kConditionalChanges = 7,   ///< Changes of users, rules and stores can be conditional.
  kGrantsEndWithGroups = 7,  ///< The deletion of a group withdraws the grants that name it.
  kGrowingGroups = 7,        ///< The registry marks groups whose members the cluster chose.
  kAcceptedLosses = 7,       ///< Lost keys stay closed until an operator accepts the loss.
  kRisingStores = 7,         ///< A new epoch raises the revisions of stores.
  kRevokingRecoveries = 7,   ///< A recovery revokes the keys of the nodes that it removes.
  kFeedProgress = 7,         ///< Only the consumer of a lost feed clears its alarm.
  kRegistryLeases = 7,       ///< A node that cannot confirm its registry refuses users.
  kReplacedDisks = 7,        ///< A node that is in no explicit group survives the loss of its disk.
  kStrictPuts = 7,           ///< A put that keeps its TTL, and has none, fails for a missing key.
  kMarkedPageTokens = 7,     ///< The page token of a scan says whether it read a snapshot.
  kLogEnds = 7,              ///< A state directory records the newest segment of each log.
  kGroupFloors = 7,          ///< A group that reuses a number starts above the earlier revisions.
  kSuspectReplicas = 7,      ///< The registry marks the replicas whose state may be wrong.
  kRestoredPorts = 7,        ///< A restore brings back the former ports of stores.
  kStoreRequestLimits = 7,   ///< Each store limits its transactions and requests by own settings.
  kKeptResults = 7,          ///< Moves of ranges do not displace the result of a node's removal.
  kContestedKeys = 7,        ///< A transaction can name its home, and share a turn at it.
  kSharedFeeds = 7,          ///< Applications create feeds, and workers share one by parts.
  kIncrementalCuts = 7,      ///< A round of a cut concerns only the ranges that have been awake.
  kPinBatches = 7,           ///< The pin commands for one node travel in one call.
  kFeedSnapshots = 7,        ///< A slow consumer of a compact feed catches up to a snapshot.
  kSharedLog = 7,            ///< The workers of a node share one log.
};

constexpr uint32_t version_of(Feature feature) { return static_cast<uint32_t>(feature); }

constexpr bool has_feature(uint64_t cluster_version, Feature feature) {
  return cluster_version >= version_of(feature);
}

}  // namespace multiraft
