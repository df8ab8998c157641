#include "etcd/store/proposals.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"
#include "etcd/mvcc/receipt.h"
#include "kv/command.h"

namespace multiraft::etcd {
namespace {

/// The result of a command in an entry whose term is too late.
constexpr auto kWithoutEffect = static_cast<uint64_t>(kv::ResultCode::kEnded);

}  // namespace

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
  pending.result.reset();
  context_.host.write(
      group_, pending.encode({context_.asker, call, pending.term.value}), context_.executor,
      if_alive(lifetime_, [this, call, term = pending.term](const host::WriteResult& result) {
        on_written(call, term, result);
      }));
}

void Proposals::on_written(uint64_t call, Term term, const host::WriteResult& written) {
  const auto found = pending_.find(call);
  // The result of an earlier copy says nothing about the copy that was sent in a later term.
  if (found == pending_.end() || found->second.term != term) return;
  const StatusCode code = written.status.code();
  const bool is_overtaken =
      code == StatusCode::kNotLeader || (code == StatusCode::kUnavailable && has_leader_);
  // A committed entry has no effect if its term is too late, and an entry with an unknown outcome
  // may still commit. After a change of the leader, repeat_before() will send the command again.
  // In these cases, the proposal stays pending until it is applied, retried or timed out.
  if (written.status || code == StatusCode::kUnknownOutcome) {
    found->second.result = written.result;
  } else if (is_overtaken && term < term_) {
    found->second.result = ApplyResult{kWithoutEffect, {}};
  } else {
    return fail(call, to_error(written.status));
  }
  if (is_weak_) end_without_applying(call);
}

void Proposals::set_weak(bool is_weak) {
  is_weak_ = is_weak;
  if (!is_weak) return;
  // The callbacks may propose again.
  for (const uint64_t call : std::ranges::to<std::vector>(std::views::keys(pending_))) {
    end_without_applying(call);
  }
}

void Proposals::end_without_applying(uint64_t call) {
  const auto found = pending_.find(call);
  if (found == pending_.end()) return;
  Pending& pending = found->second;
  if (pending.terms != Terms::kAnyWithReceipt || !pending.result) return;
  if (pending.result->code == kWithoutEffect) {
    return pending.term < term_ ? send(call, pending) : fail(call, kCatchingUp);
  }
  std::optional<mvcc::Answer> answer = mvcc::decode_receipt(pending.result->data.view());
  if (!answer) return fail(call, etcd_api::kTimedOut);
  MR_COVERAGE("store: weak replica responds with the leader's receipt");
  mvcc::Applied applied;
  applied.meta.revision = answer->header->revision();
  applied.answer = std::move(*answer);
  promised_revision_ = std::max(promised_revision_, applied.meta.revision);
  pending_.extract(found).mapped().done(applied);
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
