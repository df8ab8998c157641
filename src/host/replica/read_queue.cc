#include "host/replica/read_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"

namespace multiraft::host {
namespace {

/// While this many rounds are under way, new reads wait and share the next one.
constexpr size_t kRoundsMax = 2;

void append(std::vector<PendingRead>& to, std::vector<PendingRead> reads) {
  if (to.empty()) {
    to = std::move(reads);
    return;
  }
  to.insert(to.end(), std::make_move_iterator(reads.begin()), std::make_move_iterator(reads.end()));
}

}  // namespace

std::vector<ReadQueue::Round> ReadQueue::start_rounds(env::MonotonicTime now) {
  std::vector<Round> started;
  if (rounds_.size() >= limit_of("read rounds", kRoundsMax)) return started;
  std::vector<PendingRead> gathered = std::exchange(gathered_, {});
  for (const raft::ReadMode mode : {raft::ReadMode::kLease, raft::ReadMode::kConfirmed}) {
    const auto fits = [mode](const PendingRead& read) { return read.mode == mode; };
    std::vector<PendingRead> reads;
    if (std::all_of(gathered.begin(), gathered.end(), fits)) reads.swap(gathered);
    for (PendingRead& read : gathered) {
      if (fits(read)) reads.push_back(std::move(read));
    }
    if (reads.empty()) continue;
    const raft::ReadId id(next_id_++);
    rounds_.push_back({id, now, std::move(reads)});
    started.push_back({id, mode});
  }
  return started;
}

std::vector<PendingRead> ReadQueue::take_round(raft::ReadId id) {
  const auto round = std::find_if(rounds_.begin(), rounds_.end(),
                                  [&](const RoundUnderWay& r) { return r.id == id; });
  if (round == rounds_.end()) return {};
  std::vector<PendingRead> reads = std::move(round->reads);
  rounds_.erase(round);
  return reads;
}

std::optional<env::MonotonicTime> ReadQueue::started(raft::ReadId id) const {
  for (const RoundUnderWay& round : rounds_) {
    if (round.id == id) return round.started;
  }
  return std::nullopt;
}

void ReadQueue::failed(raft::ReadId id) {
  std::vector<PendingRead> reads = take_round(id);
  if (reads.empty()) return;
  MR_COVERAGE("read round failed");
  append(gathered_, std::move(reads));
}

void ReadQueue::wait_for(LogIndex index, std::vector<PendingRead> reads) {
  const auto at = std::find_if(waiting_.begin(), waiting_.end(),
                               [&](const Waiting& waiting) { return waiting.index > index; });
  waiting_.insert(at, {index, std::move(reads)});
}

std::vector<PendingRead> ReadQueue::take_ready(LogIndex applied) {
  std::vector<PendingRead> ready;
  while (!waiting_.empty() && waiting_.front().index <= applied) {
    append(ready, std::move(waiting_.front().reads));
    waiting_.pop_front();
  }
  return ready;
}

std::vector<PendingRead> ReadQueue::take_waiting() {
  std::vector<PendingRead> all;
  for (Waiting& waiting : std::exchange(waiting_, {})) append(all, std::move(waiting.reads));
  return all;
}

std::vector<PendingRead> ReadQueue::take_all() {
  std::vector<PendingRead> all = std::exchange(gathered_, {});
  for (RoundUnderWay& round : std::exchange(rounds_, {})) append(all, std::move(round.reads));
  append(all, take_waiting());
  return all;
}

std::vector<PendingRead> ReadQueue::take_late(env::MonotonicTime now, int64_t round_timeout_ns) {
  // They are asked again under a new id: an old answer must not confirm a newer read (trap 15).
  while (!rounds_.empty() && now - rounds_.front().started > round_timeout_ns) {
    MR_COVERAGE("read round repeated");
    append(gathered_, take_round(rounds_.front().id));
  }
  return take_matching([&](const PendingRead& read) { return read.deadline <= now; });
}

std::vector<PendingRead> ReadQueue::take_matching(
    absl::FunctionRef<bool(const PendingRead&)> matches) {
  std::vector<PendingRead> taken = take_if(gathered_, matches);
  for (RoundUnderWay& round : rounds_) append(taken, take_if(round.reads, matches));
  std::erase_if(rounds_, [](const RoundUnderWay& round) { return round.reads.empty(); });
  for (Waiting& waiting : waiting_) append(taken, take_if(waiting.reads, matches));
  return taken;
}

void ReadQueue::for_each(absl::FunctionRef<void(const PendingRead&)> visit) const {
  std::ranges::for_each(gathered_, visit);
  for (const RoundUnderWay& round : rounds_) std::ranges::for_each(round.reads, visit);
  for (const Waiting& waiting : waiting_) std::ranges::for_each(waiting.reads, visit);
}

}  // namespace multiraft::host
