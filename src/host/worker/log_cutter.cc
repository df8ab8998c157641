#include "host/worker/log_cutter.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "host/compaction.h"

namespace multiraft::host {
namespace {

/// Entries that a follower keeps when its group is idle.
constexpr uint64_t kIdleTailEntries = 64;

}  // namespace

LogIndex LogCutter::durable_index() const {
  return state_machine_.in_memory() ? saver_.saved_index() : state_machine_.durable_index();
}

LogIndex LogCutter::snapshot_floor(const raft::Raft& core) {
  const LogIndex applied = state_machine_.applied_index();
  if (outgoing_.any_arrived()) {
    const HostOptions& options = services_.options();
    outgoing_.follow(core.status().members, applied, options.compaction.tail_entries,
                     options.catch_up_silence_ns, services_.now());
  }
  // The transport aborts a stream without progress, and then it no longer counts. So the log is
  // kept exactly as long as the snapshot needs, however large it is.
  return services_.disk_low() ? applied : outgoing_.floor(applied);
}

void LogCutter::cut(const raft::Raft& core) {
  LogFootprint held;
  held.first = log_.first_index();
  held.applied = state_machine_.applied_index();
  if (held.applied < held.first) return;
  held.bytes = log_.bytes();
  held.durable = durable_index();
  held.wanted = snapshot_floor(core);
  held.disk_low = services_.disk_low();
  held.saved_whole = state_machine_.in_memory();
  held.state_bytes = saver_.state_bytes();
  held.bytes_since_saved = saver_.bytes_since_saved();
  const CompactionDecision decision =
      decide_compaction(services_.options().compaction, held,
                        [&](LogIndex index) { return log_.data_bytes(index, index + 1); });
  switch (decision.verdict) {
    case LogCutVerdict::kKeep:
      return;
    case LogCutVerdict::kMakeDurable:
      make_state_durable(held.applied);
      return;
    case LogCutVerdict::kCut:
      cut_through(decision.through);
      return;
  }
}

LogTail LogCutter::tail() const {
  return {log_.group(), log_.last_index() + 1 - log_.first_index(), log_.bytes()};
}

void LogCutter::cut_for_space(const raft::Raft& core) {
  const LogIndex applied = state_machine_.applied_index();
  const LogIndex durable = durable_index();
  const LogIndex through = std::min({applied, durable, snapshot_floor(core)});
  if (through >= log_.first_index()) {
    MR_COVERAGE("log cut because the worker keeps too much");
    cut_through(through);
  }
  if (durable < applied) make_state_durable(applied);
}

LogIndex LogCutter::had_by_others(const raft::Raft& core) const {
  if (core.role() != raft::Role::kLeader) {
    // Only the leader knows how far the others are. A follower keeps a few entries for the case
    // that it becomes leader: a member that lacks only these should not need a whole snapshot.
    const uint64_t last = core.last_index().value;
    return LogIndex(last - std::min(last, kIdleTailEntries));
  }
  LogIndex had = core.last_index();
  for (const raft::MemberProgress& member : core.status().members) {
    had = std::min(had, member.match_index);
  }
  return had;
}

void LogCutter::trim_if_idle(const raft::Raft& core) {
  const LogIndex last = core.last_index();
  const bool idle_since = std::exchange(last_when_trimmed_, last) == last;
  if (!idle_since || log_.first_index() > last) return;
  // An idle group causes no flush of its own: it waits until the state is durable anyway.
  const LogIndex through = std::min(
      {state_machine_.applied_index(), durable_index(), snapshot_floor(core), had_by_others(core)});
  if (through < log_.first_index()) return;
  MR_COVERAGE("log of an idle group trimmed");
  cut_through(through);
}

void LogCutter::make_state_durable(LogIndex applied) {
  if (!state_machine_.in_memory()) {
    services_.request_flush(services_.options().engine(log_.group()));
    return;
  }
  if (!saver_.may_save(applied, services_.now())) return;
  auto reader = state_machine_.snapshot();
  if (!reader) return;
  saver_.began();
  const raft::Snapshot position{applied, state_machine_.applied_term(),
                                configurations_.at(applied)};
  services_.save_state(log_.group(), log_.replica(), position, std::move(*reader));
}

void LogCutter::cut_through(LogIndex index) {
  auto term = log_.term(index);
  if (!term) return;
  services_.log().compact(log_.group(), raft::Snapshot{index, *term, configurations_.at(index)});
  configurations_.forget_before(index);
}

}  // namespace multiraft::host
