#include "host/replica/write_queue.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/coverage.h"

namespace multiraft::host {
namespace {

void answer(PendingWrite& write, StatusCode code, std::string_view message) {
  write.done(WriteResult::failure(Status(code, std::string(message))));
}

constexpr std::string_view kUnknownText =
    "the write may or may not be applied: it was proposed but not confirmed; read the key to find "
    "out";

/// With fewer writes under way the group has no load worth a delay.
constexpr size_t kGatherFromWrites = 4;
/// If commits take longer, as between distant nodes, waiting for one costs more than it saves.
constexpr int64_t kQuickCommitNs = 10 * env::kMillisecond;
constexpr int64_t kCommitNewsNsMin = env::kMillisecond;

}  // namespace

bool WriteQueue::commit_is_near() const {
  return !proposed_.empty() && last_latency_ns_ < kQuickCommitNs;
}

/// When the load is spread over many groups, each gets its next write about one commit later. An
/// earlier announcement would cost as many messages as the write itself.
int64_t WriteQueue::commit_news_delay_ns() const {
  if (last_latency_ns_ == INT64_MAX) return kCommitNewsNsMin;  // No write yet.
  return std::clamp(last_latency_ns_, kCommitNewsNsMin, kQuickCommitNs);
}

bool WriteQueue::should_gather() const {
  return commit_is_near() && proposed_.size() >= kGatherFromWrites &&
         waiting_.size() < proposed_.size();
}

std::vector<PendingWrite> WriteQueue::take_waiting(size_t bytes_max, bool one_at_least) {
  size_t bytes = 0;
  auto end = waiting_.begin();
  for (; end != waiting_.end(); ++end) {
    const size_t more = end->command.size();
    const bool fits = more <= bytes_max - bytes;
    if (!fits && !(one_at_least && end == waiting_.begin())) break;
    bytes += std::min(more, bytes_max - bytes);
  }
  if (end == waiting_.end()) return take_waiting();
  std::vector<PendingWrite> taken(std::make_move_iterator(waiting_.begin()),
                                  std::make_move_iterator(end));
  waiting_.erase(waiting_.begin(), end);
  return taken;
}

void WriteQueue::proposed(std::vector<PendingWrite> writes, LogIndex index, Term term) {
  for (PendingWrite& write : writes) {
    write.index = index;
    write.term = term;
    ++index;
    proposed_.push_back(std::move(write));
  }
  recycle(std::move(writes));
}

void WriteQueue::recycle(std::vector<PendingWrite> used) {
  used.clear();
  if (waiting_.capacity() == 0) waiting_.swap(used);
}

void WriteQueue::shrink() {
  if (waiting_.empty()) decltype(waiting_)().swap(waiting_);
  if (applied_.empty()) decltype(applied_)().swap(applied_);
}

void WriteQueue::lost(PendingWrite write) {
  MR_COVERAGE("write of a deposed leader certainly lost");
  if (write.forwarded) {
    answer(write, StatusCode::kNotLeader, "leadership changed before the write was replicated");
  } else {
    add(std::move(write));
  }
}

bool WriteQueue::applied(LogIndex index, Term term, PendingWrite& out) {
  while (!proposed_.empty()) {
    PendingWrite& front = proposed_.front();
    if (front.index == index && front.term == term) {
      out = std::move(front);
      proposed_.pop_front();
      return true;
    }
    if (front.index > index && front.term >= term) return false;
    PendingWrite write = std::move(front);
    proposed_.pop_front();
    lost(std::move(write));
  }
  return false;
}

void WriteQueue::skipped_to(LogIndex index) {
  // A write of an earlier term may have a higher index than those behind it.
  const auto skipped = [&](const PendingWrite& write) { return write.index <= index; };
  for (PendingWrite& write : take_if(proposed_, skipped)) {
    answer(write, StatusCode::kUnknownOutcome, kUnknownText);
  }
}

size_t WriteQueue::committed(ReplicaId leader) {
  size_t bytes = 0;
  auto answered = std::exchange(applied_, {});
  for (auto& [write, applied] : answered) {
    bytes += write.command.size();
    WriteResult result;
    result.result = std::move(applied);
    result.index = write.index;
    result.term = write.term;
    result.leader = leader;
    result.cost = write.cost;
    write.done(std::move(result));
  }
  answered.clear();
  if (applied_.empty()) applied_.swap(answered);
  return bytes;
}

void WriteQueue::expire_applied(env::MonotonicTime now, std::string_view text) {
  const auto late = [&](const auto& item) { return item.first.deadline <= now; };
  for (auto& [write, applied] : take_if(applied_, late)) {
    MR_COVERAGE("applied write given up: the engine does not commit");
    answer(write, StatusCode::kUnknownOutcome,
           "the write was replicated, but this node could not store it in time: read the key to "
           "find out. " +
               std::string(text));
  }
}

void WriteQueue::give_up_proposed(std::string_view text) {
  std::string message(kUnknownText);
  message.append(". ").append(text);
  for (PendingWrite& write : std::exchange(proposed_, {})) {
    answer(write, StatusCode::kUnknownOutcome, message);
  }
}

void WriteQueue::expire(env::MonotonicTime now, std::string_view no_leader_text) {
  // Not sorted by deadline: a write that waits again is older than those that arrived
  // meanwhile.
  const auto late = [&](const PendingWrite& write) { return write.deadline <= now; };
  for (PendingWrite& write : take_if(waiting_, late)) {
    answer(write, write.forwarded ? StatusCode::kNotLeader : StatusCode::kUnavailable,
           no_leader_text);
  }
  give_up_proposed_if(late);
}

void WriteQueue::give_up_proposed_if(absl::FunctionRef<bool(const PendingWrite&)> is_late) {
  for (PendingWrite& write : take_if(proposed_, is_late)) {
    answer(write, StatusCode::kUnknownOutcome, kUnknownText);
  }
}

void WriteQueue::fail_all(const Status& not_applied) {
  for (PendingWrite& write : take_waiting())
    answer(write, not_applied.code(), not_applied.message());
  for (PendingWrite& write : std::exchange(proposed_, {})) {
    answer(write, StatusCode::kUnknownOutcome, kUnknownText);
  }
}

}  // namespace multiraft::host
