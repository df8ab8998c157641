#pragma once
// Lists every struct with a kSchema, for the OpenAPI document, the tests and the fuzzer.

#include "responses/access.h"
#include "responses/backups.h"
#include "responses/cluster.h"
#include "responses/fences.h"
#include "responses/groups.h"
#include "responses/history.h"
#include "responses/keys.h"
#include "responses/nodes.h"
#include "responses/operations.h"
#include "responses/placement.h"
#include "responses/problem.h"
#include "responses/recovery.h"
#include "responses/restores.h"
#include "responses/top_ranges.h"

namespace multiraft::responses {

template <class... Response>
struct ResponseList {
  /// Calls `visit` with an empty response of each type.
  static void for_each(const auto& visit) { (visit(Response{}), ...); }
};

using AllResponses =
    ResponseList<Item<Owned>, SelectedItems<Owned>, RefreshResult<Owned>, OperationResult<Owned>,
                 TransactionResult<Owned>, KeyspaceSnapshot, ListedSnapshot, KeyspaceSnapshots,
                 FeedPart, Feed, Feeds, FeedSession, DeletedSpan<Owned>, Checkpoint, SavedGroup,
                 BackupGap, BackupRecord, BackupRecords, Member, Members, Store, Group, Lock, Range,
                 ZoneHealth, HealthProblem, Health, Fence, Fences, MemberAddress, Problem, Node,
                 Nodes, StopVerdict, ZoneStopVerdict, Event, Events, TrafficSample, Traffic,
                 OperationReference, Operation, Operations, Rule, Rules, PlacedNode, Placement,
                 Grant, Identity, User, Users, Token, Tokens, CreatedToken, Revocation,
                 NodeCertificate, Revocations, SpanBounds, RecoveredGroup, RecoveryResult,
                 SetAsideCopy, SetAsideCopies, FoundGroup, RebuildResult, Restore, Restores,
                 Cluster, Groups, CreatedGroup, GroupCreation, RaftSnapshot, Ranges, KeptRange, Cut,
                 KeyPage, BatchResult<Owned>, BatchResults<Owned>, Change, RankedRange, TopRanges>;

}  // namespace multiraft::responses
