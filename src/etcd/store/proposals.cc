#include "etcd/store/proposals.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::etcd {

Proposals::Proposals(Context& context, GroupId group)
    : context_(context), group_(group), timer_(context.executor, [this] { end_late(); }) {}

void Proposals::propose(Encode encode, Terms terms, Done done) {
  if (lifetime_.ended()) return;
  // Our deadline is later than the host's. The host may be able to report that nothing was applied,
  // whereas our timeout can only report an unknown outcome.
  const env::MonotonicTime deadline =
      context_.now() + context_.node.request_timeout_ns + 2 * context_.node.election_ns;
  const uint64_t call = context_.next_call++;
  MR_ASSERT(pending_.empty() || pending_.rbegin()->first < call);
  const auto added = pending_.emplace_hint(
      pending_.end(), call, Pending{std::move(encode), std::move(done), terms, term_, deadline});
  context_.counters.proposals.add();
  timer_.run_by(deadline);
  send(call, added->second);
}

void Proposals::send(uint64_t call, Pending& pending) {
  // The term limits where this copy of the command can take effect, which makes a later retry safe.
  // We never send 0, because that would allow every term.
  pending.term = std::max(term_, Term(1));
  context_.host.write(
      group_, pending.encode({context_.asker, call, pending.term.value}), context_.executor,
      if_alive(lifetime_, [this, call, term = pending.term](const host::WriteResult& result) {
        on_written(call, term, result.status);
      }));
}

void Proposals::on_written(uint64_t call, Term term, const Status& status) {
  // Neither of these results settles the proposal. A committed entry has no effect if its term is
  // too late, and an entry with an unknown outcome may still commit. The proposal stays pending
  // until it is applied, retried or timed out.
  if (status || status.code() == StatusCode::kUnknownOutcome) return;
  const auto found = pending_.find(call);
  // A failure of an earlier copy says nothing about the copy that was sent in a later term.
  if (found == pending_.end() || found->second.term != term) return;
  const bool is_overtaken = status.code() == StatusCode::kNotLeader ||
                            (status.code() == StatusCode::kUnavailable && has_leader_);
  // The command failed because the leader changed, so repeat_before() will send it again.
  if (is_overtaken && term < term_) return;
  fail(call, to_error(status));
}

void Proposals::on_applied(mvcc::Applied& applied) {
  if (applied.origin.asker != context_.asker) return;
  if (auto entry = pending_.extract(applied.origin.call)) entry.mapped().done(applied);
}

void Proposals::on_leadership(ReplicaId leader, Term term) {
  term_ = term;
  has_leader_ = static_cast<bool>(leader);
  settle_earlier_terms();
}

// A linearizable read waits for the first entry of a leader of the current term or a later one, and
// thus for all entries of earlier terms that will ever be committed. The host reports applied
// commands before it runs the callbacks of reads. So a command of an earlier term that is still
// pending in the callback has not taken effect and never will, and a retry cannot apply it twice.
// This does not hold for entries that a snapshot has skipped, so on_replaced() fails all pending
// commands. The host grants no such read during an installation, so that call comes first.
void Proposals::settle_earlier_terms() {
  if (is_settling_ || !has_leader_) return;
  if (std::ranges::none_of(pending_, [&](const auto& each) { return each.second.term < term_; })) {
    return;
  }
  is_settling_ = true;
  context_.host.read(group_, host::ReadMode::kLinearizable,
                     if_alive(lifetime_, [this, term = term_](const host::ReadPermit& permit) {
                       MR_ASSERT(is_settling_);
                       is_settling_ = false;
                       if (permit.status) repeat_before(term);
                       if (permit.status || term < term_) settle_earlier_terms();
                     }));
}

void Proposals::repeat_before(Term term) {
  std::vector<uint64_t> obsolete;
  for (auto& [call, pending] : pending_) {
    if (pending.term >= term) continue;
    if (pending.terms == Terms::kThisOne) {
      // The next leader decides for itself. For example, it first extends the deadlines of leases.
      obsolete.push_back(call);
      continue;
    }
    MR_COVERAGE("store: command repeated for a new leader");
    context_.counters.proposals_repeated.add();
    send(call, pending);
  }
  // The callbacks may propose again, so they run only after the iteration over `pending_`.
  for (const uint64_t call : obsolete) fail(call, etcd_api::kNoLeader);
}

void Proposals::end_late() {
  const env::MonotonicTime now = context_.now();
  while (!pending_.empty() && pending_.begin()->second.deadline <= now) {
    context_.counters.proposals_timed_out.add();
    fail(pending_.begin()->first, etcd_api::kTimedOut);
  }
  if (!pending_.empty()) timer_.run_by(pending_.begin()->second.deadline);
}

void Proposals::fail(uint64_t call, Error error) {
  mvcc::Applied failure;
  failure.answer.error = error;
  if (auto entry = pending_.extract(call)) entry.mapped().done(failure);
}

void Proposals::fail_all(Error error) {
  // The callbacks may propose new commands, which must not fail with the old ones.
  const uint64_t end = context_.next_call;
  while (!pending_.empty() && pending_.begin()->first < end) fail(pending_.begin()->first, error);
}

void Proposals::close() {
  lifetime_.end();
  timer_.stop();
  pending_.clear();
}

}  // namespace multiraft::etcd
