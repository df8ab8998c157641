#pragma once
// The limits that several modules share. Other limits are next to the code that enforces them.

#include <cstddef>
#include <cstdint>

namespace multiraft::limits {

inline constexpr size_t kKiB = 1024;
inline constexpr size_t kMiB = 1024 * kKiB;

// What users may store.
inline constexpr size_t kKeyBytesMax = 4 * kKiB;
inline constexpr size_t kValueBytesMax = 8 * kMiB;
/// Comparisons and operations of one transaction, in all branches together.
inline constexpr size_t kTransactionItemsMax = 1'024;
/// Keys and values of one transaction, without the largest value. What it reads has the same limit.
inline constexpr size_t kTransactionBytesMax = 4 * kMiB;
/// One proposal: a transaction, or a value with its key, plus the encoding around them.
inline constexpr size_t kProposalBytesMax = kValueBytesMax + kTransactionBytesMax + 64 * kKiB;
inline constexpr uint32_t kTtlSecondsMax = 31'536'000;
inline constexpr size_t kIdempotencyKeyBytesMax = 128;
/// How many idempotency keys a group remembers, for how long, and how large their answers may be.
inline constexpr size_t kIdempotencyKeysMax = 10'000;
inline constexpr uint32_t kIdempotencySeconds = 3'600;
inline constexpr size_t kIdempotencyBytesMax = 64 * kMiB;
/// Keys that are more recent than this are kept beyond kIdempotencyKeysMax, while memory lasts.
inline constexpr uint32_t kIdempotencyRecentSeconds = 12;

// Identities. ReplicaId packs the node into 32 bits; its two topmost values name local threads.
inline constexpr uint64_t kNodeIdMax = 0xffff'fffe;

// The registry.
inline constexpr size_t kNodesMax = 1'024;
inline constexpr size_t kGroupsMax = 100'000;
/// The boundaries of all ranges together, so that a position of all keys fits into a request.
inline constexpr size_t kBoundariesBytesMax = 20 * kMiB;
inline constexpr size_t kGroupMembersMax = 64;
inline constexpr size_t kAddressBytesMax = 256;

// The core.
inline constexpr size_t kMessageBytesMax = 1 * kMiB;  ///< All entries of one append message.
inline constexpr size_t kInflightMessagesMax = 256;   ///< Unacknowledged appends per member.
inline constexpr size_t kInflightBytesMax = 16 * kMiB;
inline constexpr size_t kUncommittedBytesMax = 64 * kMiB;  ///< Per group led.
inline constexpr size_t kCommittedBytesPerReadyMax = 16 * kMiB;
/// An engine gets batches of about this size, and accepts or refuses each batch as a whole.
inline constexpr size_t kApplyBytesPerCommit = 4 * kMiB;
inline constexpr size_t kPendingReadsPerGroupMax = 4096;  ///< Read rounds without an answer yet.

// Requests that wait in a worker. Beyond a limit clients get the error "overloaded". The limits per
// group keep one group from using up all of its worker's.
inline constexpr size_t kPendingWritesPerWorkerMax = 65'536;
inline constexpr size_t kPendingWritesPerGroupMax = 16'384;
inline constexpr size_t kPendingWriteBytesPerWorkerMax = 256 * kMiB;
inline constexpr size_t kPendingWriteBytesPerGroupMax = 64 * kMiB;
inline constexpr size_t kWaitingReadsPerWorkerMax = 65'536;
inline constexpr size_t kWaitingReadsPerGroupMax = 16'384;
/// Bytes proposed but not yet committed, in all groups that a worker leads.
inline constexpr size_t kUncommittedBytesPerWorkerMax = 256 * kMiB;
/// Bytes sent to members but not yet acknowledged, in all groups of a worker.
inline constexpr size_t kInflightBytesPerWorkerMax = 256 * kMiB;
/// One turn of a worker proposes at most this much, in total and per group; the rest waits.
inline constexpr size_t kProposalBytesPerTurnMax = 16 * kMiB;
inline constexpr size_t kProposalBytesPerGroupAndTurnMax = 4 * kMiB;
/// A turn passes at most this much to state machines; groups take turns.
inline constexpr size_t kApplyBytesPerTurnMax = 16 * kMiB;
static_assert(kProposalBytesMax <= kProposalBytesPerTurnMax);
static_assert(kPendingWriteBytesPerGroupMax <= kPendingWriteBytesPerWorkerMax);

// The network. One frame carries a batch of messages and has space for at least one.
inline constexpr size_t kFrameBytesMax = 16 * kMiB;
inline constexpr size_t kFrameBatchBytesTarget =
    1 * kMiB;  ///< A batch is sent once it is this large.
inline constexpr size_t kPeerSendQueueBytesMax = 64 * kMiB;  ///< Above it, messages are dropped.
inline constexpr size_t kSnapshotChunkBytes = 256 * kKiB;
inline constexpr size_t kSnapshotChunksAheadMax = 4;        ///< Sent but not acknowledged.
inline constexpr size_t kSnapshotBytesAheadMax = 1 * kMiB;  ///< The same, in bytes.
inline constexpr size_t kSnapshotsSendingMax = 8;           ///< At a time, per node.
/// A snapshot stream is aborted if its receiver takes fewer bytes per second than this while
/// nothing else delays it: an open snapshot keeps old versions in the engine and the log behind it.
inline constexpr size_t kSnapshotRateMin = 64 * kKiB;
inline constexpr size_t kSnapshotsReceivingMax = 8;    ///< At a time, including broken ones.
inline constexpr size_t kSnapshotStreamsMax = 64;      ///< Streams that a node remembers.
inline constexpr int64_t kSnapshotResumeSeconds = 30;  ///< Time to resume a broken stream.
/// That time grows by as much for each so many bytes that have arrived, to at most ten times.
inline constexpr size_t kSnapshotResumeBytes = 128 * kMiB;
inline constexpr int64_t kCatchUpSilenceSeconds = 300;  ///< Time without progress after a snapshot.
static_assert(kProposalBytesMax + kMessageBytesMax < kFrameBytesMax);
static_assert(kFrameBatchBytesTarget + kProposalBytesMax < kFrameBytesMax);

// The log.
inline constexpr size_t kLogSegmentBytes = 64 * kMiB;
inline constexpr size_t kLogBatchBytesMax = 32 * kMiB;
inline constexpr size_t kLogCacheBytes = 256 * kMiB;  ///< Entries cached in memory, per worker.
/// How many entries the groups of a worker keep for members that lag, in memory (8 to 16 bytes
/// each) and on disk. Beyond this, the groups that keep most are compacted first.
inline constexpr size_t kLogEntriesPerWorkerMax = 4'000'000;
inline constexpr size_t kLogBytesPerWorkerMax = 4096 * kMiB;
/// While a log's disk hangs, a follower stops accepting entries once this much waits for it.
inline constexpr size_t kLogPendingBytesStalledMax = 64 * kMiB;
/// A segment must have space for the largest record plus its own header, footer and trailer.
inline constexpr size_t kLogSegmentBytesMin = 13 * kMiB;
static_assert(kProposalBytesMax + 512 * kKiB < kLogSegmentBytesMin);
static_assert(kProposalBytesMax < kLogBatchBytesMax && kLogBatchBytesMax <= kLogSegmentBytes / 2);

// The disk. Space kept in reserve for flushes and compactions once the disk is nearly full.
inline constexpr size_t kDiskReserveBytesMax = 256 * kMiB;

// HTTP.
inline constexpr size_t kHttpHeaderBytesMax = 16 * kKiB;
/// JSON may spell a byte of the value with up to six characters (\u0000).
inline constexpr size_t kHttpBodyBytesMax = 6 * (kValueBytesMax + kKeyBytesMax) + kKiB;
inline constexpr size_t kHttpConnectionsMax = 10'000;
inline constexpr size_t kPendingRequestsPerWorkerMax = 65'536;

}  // namespace multiraft::limits
