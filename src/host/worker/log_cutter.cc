#include "host/worker/log_cutter.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "host/compaction.h"

namespace multiraft::host {

LogIndex LogCutter::durable_index() const {
  return state_machine_.in_memory() ? saver_.saved_index() : state_machine_.durable_index();
}

LogIndex LogCutter::snapshot_floor(const raft::Raft& core) {
  const LogIndex applied = state_machine_.applied_index();
  if (outgoing_.any_arrived()) {
    const HostOptions& options = services_.options();
    // The tail is limited in bytes too, so a member that lacks large entries must come closer.
    constexpr uint64_t kSafeTailBytes = 4 * limits::kMiB;
    const uint64_t entries = log_.last_index() - log_.log_start().index;
    const uint64_t entry_bytes = 1 + log_.bytes() / std::max<uint64_t>(entries, 1);
    const uint64_t tail_entries =
        std::min<uint64_t>(options.compaction.tail_entries, 2 + kSafeTailBytes / entry_bytes);
    outgoing_.follow(core.status().members, applied, tail_entries, options.catch_up_silence_ns,
                     services_.now());
  }
  // The transport aborts a stream without progress, and then it no longer counts. So the log is
  // kept exactly as long as the snapshot needs, however large it is.
  return services_.disk_low() ? applied : outgoing_.floor(applied);
}

LogIndex LogCutter::common_index(const raft::Raft& core) {
  const LogIndex start = log_.log_start().index;
  if (core.role() != raft::Role::kLeader) return common_ < start ? core.last_index() : common_;
  if (std::exchange(led_term_, core.term()) != core.term()) {
    common_when_elected_ = std::max(common_, start);
  }
  common_ = core.match_index_min(start, common_when_elected_);
  return common_;
}

void LogCutter::cut(const raft::Raft& core) {
  // Waiting for the next tick would make the log copy these entries, and grow further by that.
  if (overflowing_through_ >= log_.first_index() && overflowing_through_ <= durable_index()) {
    cut_through(std::min(std::exchange(overflowing_through_, {}), snapshot_floor(core)));
  }
  LogFootprint held;
  held.first = released_index() + 1;
  held.applied = state_machine_.applied_index();
  held.bytes = tail().bytes;
  held.durable = durable_index();
  held.wanted = snapshot_floor(core);
  held.disk_low = services_.disk_low();
  held.saved_whole = state_machine_.in_memory();
  held.state_bytes = saver_.state_bytes();
  held.bytes_since_saved = saver_.bytes_since_saved();
  const CompactionDecision decision =
      decide_compaction(services_.options().compaction, held,
                        [&](LogIndex index) { return log_.data_bytes(index, index + 1); });
  if (decision.verdict == LogCutVerdict::kMakeDurable) make_state_durable(held.applied);
  if (decision.verdict == LogCutVerdict::kCut) release_through(decision.through);
  if (held.wanted < std::min(held.applied, held.durable)) services_.note_log_backlog();
  shorten_backlog(core);
}

LogIndex LogCutter::released_index() const { return std::max(released_, log_.log_start().index); }

LogTail LogCutter::backlog() const {
  const uint64_t entries = released_index() - log_.log_start().index;
  return {log_.group(), entries, entries == 0 ? 0 : backlog_bytes_};
}

uint64_t LogCutter::bytes_after_snapshots() const {
  const LogIndex last = log_.last_index();
  const LogIndex floor = std::max(outgoing_.floor(last), released_index());
  if (floor >= last) return 0;
  const LogIndex unneeded = std::min({state_machine_.applied_index(), durable_index(), last});
  return floor < unneeded ? counted_bytes(floor, unneeded) : 0;
}

uint64_t LogCutter::counted_bytes(LogIndex after, LogIndex through) const {
  return log_.data_bytes(after + 1, through + 1) + (through - after) * raft::entry_bytes({});
}

LogTail LogCutter::tail() const {
  return {log_.group(), log_.last_index() - released_index(), log_.bytes() - backlog().bytes};
}

void LogCutter::release_tail(const raft::Raft& core) {
  const LogIndex applied = state_machine_.applied_index();
  const LogIndex durable = durable_index();
  const LogIndex through = std::min({applied, durable, snapshot_floor(core)});
  if (through > released_index()) {
    MR_COVERAGE("log cut because the worker keeps too much");
    release_through(through);
    shorten_backlog(core);
  }
  if (durable < applied) make_state_durable(applied);
}

void LogCutter::release_through(LogIndex index) {
  const LogIndex before = released_index();
  const LogTail former = backlog();
  // What was measured for an earlier backlog says nothing about today's state.
  if (former.entries == 0) backlog_limit_ = {};
  backlog_bytes_ = former.bytes + counted_bytes(before, index);
  released_ = index;
}

void LogCutter::shorten_backlog(const raft::Raft& core) {
  while (backlog().entries > 0) {
    const LogIndex common = common_index(core);
    cut_through(std::min(common, released_));
    if (common >= released_) return;
    if (is_backlog_worth_keeping()) return services_.note_log_backlog();
    // This gives up only the member that lags most. Another one may lack much less.
    cut_through(common + 1);
  }
}

bool LogCutter::is_backlog_worth_keeping() {
  const LogCutLimits& limits = services_.options().compaction;
  if (services_.disk_low() || log_.bytes() > limits.backlog_bytes_max) return false;
  if (backlog_bytes_ <= limits.backlog_bytes_min || log_.bytes() <= saver_.state_bytes()) {
    backlog_limit_ = {};
    return true;
  }
  return backlog_limit_.allows(log_.bytes());
}

void LogCutter::drop_backlog() { cut_through(released_); }

bool LogCutter::vacate(const raft::Raft& core, uint64_t segments, Vacating what) {
  const LogIndex last = log_.last_index_in_oldest(segments);
  if (last < log_.first_index()) return false;
  LogIndex through = std::min(last, released_index());
  LogIndex after_save;
  if (what != Vacating::kBacklog) {
    const LogIndex applied = state_machine_.applied_index();
    const LogIndex unneeded =
        std::min(last, what == Vacating::kEverything ? applied : snapshot_floor(core));
    const LogIndex durable = durable_index();
    through = std::min(unneeded, durable);
    if (durable < unneeded) make_state_durable(applied);
    if (state_machine_.in_memory() && std::max(durable, overflowing_through_) < unneeded) {
      overflowing_through_ = after_save = unneeded;
    }
  }
  const LogIndex deleted = std::max(through, after_save);
  if (deleted < log_.first_index()) return false;
  const bool is_missed = std::min(common_index(core), snapshot_floor(core)) < deleted;
  if (is_missed) MR_COVERAGE("entries that a member lacks overflow the log");
  cut_through(through);
  shorten_backlog(core);
  return is_missed;
}

void LogCutter::release_early(const raft::Raft& core, LogIndex index) {
  cut_through(std::min(index, common_index(core)));
  if (index > released_index()) release_through(index);
  shorten_backlog(core);
}

void LogCutter::trim_if_idle(const raft::Raft& core) {
  const LogIndex last = core.last_index();
  const bool idle_since = std::exchange(last_when_trimmed_, last) == last;
  if (!idle_since || log_.first_index() > last) return;
  // An idle group causes no flush of its own: it waits until the state is durable anyway.
  const LogIndex through =
      std::min({state_machine_.applied_index(), durable_index(), snapshot_floor(core)});
  if (through < log_.first_index()) return;
  MR_COVERAGE("log of an idle group trimmed");
  release_early(core, through);
}

bool LogCutter::trim_old(const raft::Raft& core) {
  if (old_through_ < log_.first_index()) return true;
  // No leader has said yet what the other members have.
  if (core.role() != raft::Role::kLeader && common_ < log_.log_start().index) return true;
  const LogIndex applied = state_machine_.applied_index();
  const LogIndex unneeded = std::min({old_through_, applied, snapshot_floor(core)});
  const LogIndex durable = durable_index();
  release_early(core, std::min(unneeded, durable));
  // Saving a whole state would cost more than the copies that it avoids.
  if (durable >= unneeded || state_machine_.in_memory()) return true;
  make_state_durable(applied);
  return false;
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
  if (index < log_.first_index()) return;
  const Result<Term> term = log_.term(index);
  MR_ASSERT_MSG(term.is_ok(), "an applied entry is not in the log");
  const uint64_t bytes_before = log_.bytes();
  services_.log().compact(log_.group(), raft::Snapshot{index, *term, configurations_.at(index)});
  backlog_bytes_ -= std::min(backlog_bytes_, bytes_before - log_.bytes());
  configurations_.forget_before(index);
}

}  // namespace multiraft::host
