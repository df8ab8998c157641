#include "host/replica/append_tracker.h"

#include <iterator>
#include <utility>

namespace multiraft::host {

std::vector<raft::Message> AppendTracker::durable(uint64_t append) {
  durable_ = append;
  std::vector<raft::Message> released;
  while (!held_back_.empty() && held_back_.front().behind <= append) {
    std::vector<raft::Message>& responses = held_back_.front().responses;
    released.insert(released.end(), std::make_move_iterator(responses.begin()),
                    std::make_move_iterator(responses.end()));
    held_back_.pop_front();
  }
  return released;
}

std::vector<raft::Message> AppendTracker::hold_back(std::vector<raft::Message> responses) {
  if (responses.empty() || all_durable()) return responses;
  held_back_.push_back({staged_, std::move(responses)});
  return {};
}

std::optional<raft::HardState> AppendTracker::take_unwritten() {
  if (of_core_ == in_log_) return std::nullopt;
  in_log_ = of_core_;
  return in_log_;
}

std::optional<raft::HardState> AppendTracker::take_unwritten_vote() {
  const raft::HardState vote{of_core_.term, of_core_.vote, in_log_.commit};
  if (vote == in_log_) return std::nullopt;
  in_log_ = vote;
  return in_log_;
}

}  // namespace multiraft::host
