#include "etcd/store/proposals.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"

namespace multiraft::etcd {

Proposals::Proposals(Context& context, GroupId group)
    : context_(context), group_(group), timer_(context.executor, [this] { end_late(); }) {}

void Proposals::propose(Encode encode, Terms terms, Done done) {
  if (lifetime_.ended()) return;
  // Later than the host gives up, because that may know that nothing was applied.
  const env::MonotonicTime deadline =
      context_.now() + context_.node.request_timeout_ns + 2 * context_.node.election_ns;
  const uint64_t call = context_.next_call++;
  const auto added = pending_.emplace_hint(
      pending_.end(), call, Pending{std::move(encode), std::move(done), terms, term_, deadline});
  context_.counters.proposals.add();
  timer_.run_by(deadline);
  send(call, added->second);
}

void Proposals::send(uint64_t call, Pending& pending) {
  // The term 0 would mean any term.
  pending.term = std::max(term_, Term(1));
  context_.host.write(
      group_, pending.encode({context_.asker, call, pending.term.value}), context_.executor,
      if_alive(lifetime_, [this, call, term = pending.term](const host::WriteResult& result) {
        on_written(call, term, result.status);
      }));
}

void Proposals::on_written(uint64_t call, Term term, const Status& status) {
  // The log will show what became of these.
  if (status || status.code() == StatusCode::kUnknownOutcome) return;
  const auto found = pending_.find(call);
  if (found == pending_.end() || found->second.term != term) return;
  const bool is_overtaken = status.code() == StatusCode::kNotLeader ||
                            (status.code() == StatusCode::kUnavailable && has_leader_);
  if (is_overtaken && term < term_) return;  // repeat_before() will find it.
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

/// A linearizable read includes the first entry of a leader of this term or a later one, and so
/// all entries of earlier terms that will ever be committed.
void Proposals::settle_earlier_terms() {
  if (is_settling_ || !has_leader_) return;
  if (std::ranges::none_of(pending_, [&](const auto& each) { return each.second.term < term_; })) {
    return;
  }
  is_settling_ = true;
  context_.host.read(group_, host::ReadMode::kLinearizable,
                     if_alive(lifetime_, [this, term = term_](const host::ReadPermit& permit) {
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
      obsolete.push_back(call);
      continue;
    }
    MR_COVERAGE("store: command repeated for a new leader");
    context_.counters.proposals_repeated.add();
    send(call, pending);
  }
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
  const uint64_t end = context_.next_call;  // Callbacks may propose more.
  while (!pending_.empty() && pending_.begin()->first < end) fail(pending_.begin()->first, error);
}

void Proposals::close() {
  lifetime_.end();
  timer_.stop();
  pending_.clear();
}

}  // namespace multiraft::etcd
