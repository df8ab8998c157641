#pragma once
// The commands that this node has proposed to one store and not applied yet.
//
// A proposal completes when this node applies its command, so a client that has received the
// response can read its write on this node. Each command carries the newest term that this node
// knew, and has no effect in a log entry of a later term. Once all entries up to that term have
// been applied without the command, it is certainly lost and is proposed again. A leader change
// therefore does not have to fail a write, and cannot apply it twice.
//
// A weak replica would apply the command much later, so it completes the proposals of clients with
// the result from the leader instead.

#include <cstdint>
#include <map>
#include <optional>

#include "base/lifetime.h"
#include "base/task.h"
#include "etcd/mvcc/machine.h"
#include "etcd/store/context.h"
#include "etcd/store/failures.h"
#include "etcd/store/timer.h"

namespace multiraft::etcd {

class Proposals {
 public:
  using Encode = Callback<SharedBytes(mvcc::Origin)>;
  /// After a failure only Applied::answer.error is set. Never called from within propose().
  using Done = Callback<void(mvcc::Applied&)>;
  enum class Terms : uint8_t {
    kAny,
    /// The same, but `done` may get only the answer and its revision, before this node has applied
    /// the command.
    kAnyWithReceipt,
    kThisOne,  ///< A leader's own decision. It is not retried in a later term.
  };

  Proposals(Context& context, GroupId group);

  void propose(Encode encode, Terms terms, Done done);

  void on_leadership(ReplicaId leader, Term term);
  void on_applied(mvcc::Applied& applied);
  void set_weak(bool is_weak);
  /// The highest revision of the receipts that have completed a proposal.
  int64_t promised_revision() const { return promised_revision_; }
  /// An installed snapshot may or may not include each pending command, so all outcomes are
  /// unknown.
  void on_replaced() { fail_all(etcd_api::kTimedOut); }
  /// Drops all commands without an answer, also later ones.
  void close();

 private:
  struct Pending {
    Encode encode;
    Done done;
    Terms terms;
    Term term;
    env::MonotonicTime deadline;
    /// What the host has returned for the last copy. It has no data if the outcome is unknown.
    std::optional<ApplyResult> result{};
  };

  void send(uint64_t call, Pending& pending);
  void on_written(uint64_t call, Term term, const host::WriteResult& written);
  void end_without_applying(uint64_t call);
  void settle_earlier_terms();
  void repeat_before(Term term);
  void end_late();
  void fail(uint64_t call, Error error);
  void fail_all(Error error);

  Context& context_;
  const GroupId group_;
  Term term_;
  bool has_leader_ = false;
  bool is_settling_ = false;
  bool is_weak_ = false;
  int64_t promised_revision_ = 0;
  std::map<uint64_t, Pending> pending_;  ///< By Origin::call, which is also the order of deadlines.
  Timer timer_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd
