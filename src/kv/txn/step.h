#pragma once
// The commands of transactions across ranges (README.md, docs/formats/kv.md). All of them are one
// CommandKind::kStep, and any of them may be lost, repeated or late.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/field_codec.h"
#include "kv/command.h"
#include "kv/outcome.h"
#include "kv/txn/claim.h"

namespace multiraft::kv {

/// Never occurs twice, because the revisions of a key continue across splits and merges, and an id
/// without a revision has a nonce.
struct TxnId {
  /// No revision has this bit.
  static constexpr uint64_t kTicketBit = uint64_t{1} << 63;

  std::string home;    ///< The key under which the record lies.
  Revision begun;      ///< Of the kBegin entry; or, without such an entry, kTicketBit and a ticket.
  uint64_t nonce = 0;  ///< With a ticket.

  bool has_ticket() const { return (begun.value & kTicketBit) != 0; }
  /// 0 if it has none.
  uint64_t ticket() const { return has_ticket() ? begun.value & ~kTicketBit : 0; }
  friend bool operator==(const TxnId&, const TxnId&) = default;
  friend bool operator<(const TxnId& a, const TxnId& b) {
    return std::tie(a.home, a.begun, a.nonce) < std::tie(b.home, b.begun, b.nonce);
  }
};

template <class Io, MaybeConst<TxnId> T>
void fields(Io& io, T& id) {
  io(id.home, id.begun);
  if (id.has_ticket()) io(id.nonce);
}

/// Whom to ask whether a transaction is still being worked on.
struct Coordinator {
  NodeId node;
  uint64_t attempt = 0;  ///< Random, so that a restarted node does not know it.
  friend bool operator==(const Coordinator&, const Coordinator&) = default;
};

/// The locks that one entry has made: they lie in [start, end).
struct TxnPart {
  std::string start;
  std::string end;
  Revision revision{};  ///< 0: the locks are dropped without their effects.
};

/// How a transaction has committed.
struct Decision {
  bool succeeded = false;        ///< Which branch takes effect.
  std::vector<TxnPart> parts{};  ///< Those that may not be finished yet.
};

struct Step {
  /// Each answers with an Outcome, or with kNotInRange unless the range owns all that it names.
  enum class Kind : uint8_t {
    /// Makes a pending record at the home, and locks like kLock. `part` may be empty.
    kBegin = 1,
    /// Locks all keys of `part`, or none: kLocked, kFenced, kTooLarge. Answers with the revision of
    /// the locks, whether the comparisons hold, and the results of `then` and then of `otherwise`.
    /// Counts are not evaluated. Each gets a further result, whose revision is the number of keys.
    kLock = 2,
    /// The transaction happens at this entry. kEnded unless the record is there. If `token` is
    /// known or may have been forgotten, aborts and responds as to any such retry.
    /// Otherwise decision_of() says what is left to finish.
    kCommit = 3,
    /// Removes a pending record, and its locks in this range. kEnded if there is no record;
    /// decision_of() if it has committed.
    kAbort = 4,
    /// Drops the transaction's locks in the one part of `decision`, and writes the effects of those
    /// that have its revision.
    kFinish = 5,
    kForget = 6,  ///< Removes a committed record, and those of `more_ids`.
    /// Sets a fence on the range of `id.home`: it takes no new locks until its borders change.
    /// kLocked while it has some. Only the logs of earlier releases have this step.
    kCut = 7,
    /// Lifts the fence of the revision `id.begun` from the range that began at `id.home`. kEnded
    /// unless it has stood until now.
    kUncut = 8,
    /// Executes the home's `part` without locks, and commits a transaction with a ticket whose
    /// other parts are locked. Answers like the whole transaction. Unless it commits, it aborts:
    /// kLocked, kFenced, kTooLarge, kAddFailed, kLogBlocked, kLogDivided, or kEnded with the ticket
    /// floor as its revision. It needs a `token` and a `stamp`, and treats them like kCommit. No
    /// other step can append.
    kDecide = 9,
    /// Stores `answer`, in which the comparisons have failed, as the response to `token`, and
    /// returns it. A known token gets its first response instead. It needs a `stamp` and no lock.
    kReject = 10,
  };
  static constexpr size_t kMoreIdsMax = 127;
  // -- The letters of `places`: an operation of `then` or `otherwise`, in `part` or elsewhere.
  static constexpr std::string_view kAtHome = "TO";
  static constexpr std::string_view kElsewhere = "to";

  Kind kind = Kind::kAbort;
  TxnId id{};
  Coordinator coordinator{};  ///< For kBegin, kLock, kDecide and kCut.
  bool waits = false;         ///< For kBegin and kLock: it may wait in the leader's queue.
  uint32_t age_ms = 0;        ///< The same: time since the client has asked. The oldest goes first.
  Transaction part{};
  Decision decision{};
  // -- For a kCommit with an idempotency key, and for kDecide.
  std::string_view token{};
  uint64_t fingerprint = 0;
  /// The data of an encoded Outcome. For kDecide it has the results from the other ranges.
  std::string_view answer{};
  WallTime time{};  ///< The leader's, once it is in the log.
  std::optional<Stamp> stamp{};
  std::string_view places{};  ///< For kDecide: one letter for each operation of the transaction.
  std::vector<TxnId> more_ids{};
  // -- These need Feature::kSharedLocks.
  bool shares = false;  ///< Its locks have the modes of their claims. Otherwise all are exclusive.
  /// For a kBegin or kLock that shares: the leader may return kConditionFailed instead of proposing
  /// it (service/txn/refutation.h). Replicas ignore this.
  bool fails_early = false;

  bool has_part() const { return takes_locks() || kind == Kind::kDecide; }
  bool takes_locks() const { return kind == Kind::kBegin || kind == Kind::kLock; }
  /// The key by which the step finds its range.
  std::string_view key() const;
};

SharedBytes encode_step(const Step& step);
/// Accepts a step with or without the leader's time. Views point into `payload`.
std::optional<Step> decode_step(std::string_view payload);
/// nullopt for other commands. Cheap.
std::optional<Step::Kind> step_kind(std::string_view payload);

std::string encode_decision(const Decision& decision);
std::optional<Decision> decode_decision(std::string_view bytes);
void attach(const Decision& decision, Outcome& outcome);
std::optional<Decision> decision_of(const Outcome& outcome);

}  // namespace multiraft::kv
