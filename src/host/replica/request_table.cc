#include "host/replica/request_table.h"

#include <algorithm>

#include <string>
#include <vector>

#include "base/coverage.h"
#include "host/replica/propose_codec.h"

namespace multiraft::host {

uint64_t RequestTable::add_write(GroupId group, NodeId node, PendingWrite write) {
  const uint64_t id = next_id_++;
  Pending& pending = pending_[id];
  pending.node = node;
  pending.group = group;
  pending.deadline = write.deadline;
  pending.is_punctual = write.deadline == write.patience.deadline;
  pending.write = std::move(write);
  return id;
}

uint64_t RequestTable::add_request(NodeId node, env::MonotonicTime deadline,
                                   Callback<void(Result<CallPayload>)> done, bool is_punctual) {
  const uint64_t id = next_id_++;
  Pending& pending = pending_[id];
  pending.node = node;
  pending.deadline = deadline;
  pending.is_punctual = is_punctual;
  pending.question = std::move(done);
  return id;
}

env::MonotonicTime RequestTable::next_punctual_deadline() const {
  env::MonotonicTime next = Patience::kNever;
  for (const auto& [id, pending] : pending_) {
    if (pending.is_punctual) next = std::min(next, pending.deadline);
  }
  return next;
}

void RequestTable::not_sent(uint64_t id) {
  auto taken = pending_.extract(id);
  if (!taken) return;
  Pending& pending = taken.mapped();
  if (pending.write) return again_(pending.group, std::move(*pending.write));
  pending.question(
      Status(StatusCode::kUnavailable, "node " + to_string(pending.node) + " cannot be reached"));
}

void RequestTable::answered(NodeId from, const wire::Response& response) {
  auto found = pending_.find(response.id);
  if (found == pending_.end()) return;  // It was answered already, for example with a timeout.
  if (found->second.node != from) {
    MR_COVERAGE("answer from a node that was not asked");
    return;
  }
  Pending pending = std::move(found->second);
  pending_.erase(found);
  if (!pending.write) {
    if (response.code == StatusCode::kOk) {
      pending.question(CallPayload(response.payload, response.tags));
    } else {
      pending.question(Status(response.code, std::string(response.payload.view())));
    }
    return;
  }
  if (response.code == StatusCode::kNotLeader || response.code == StatusCode::kUnavailable) {
    // Certainly not applied there. After any other answer a repeat could apply it twice (trap 49).
    MR_COVERAGE("forwarded write refused and tried again");
    again_(pending.group, std::move(*pending.write));
    return;
  }
  WriteResult result = decode_write_result(response.code, response.payload);
  if (result.status && applied_) applied_(pending.group, result);
  pending.write->done(std::move(result));
}

void RequestTable::refused(uint64_t id, const Status& why) {
  if (auto taken = pending_.extract(id)) end(std::move(taken.mapped()), why);
}

void RequestTable::end(Pending pending, Status status) {
  if (!pending.write) return pending.question(std::move(status));
  pending.write->done(WriteResult::failure(std::move(status)));
}

/// Removes matching requests in the order of their ids, so that a simulation is repeatable.
template <class Predicate>
std::vector<std::pair<uint64_t, RequestTable::Pending>> RequestTable::extract_if(
    Predicate predicate) {
  std::vector<std::pair<uint64_t, Pending>> taken;
  absl::erase_if(pending_, [&](auto& entry) {
    if (!predicate(entry.second)) return false;
    taken.emplace_back(entry.first, std::move(entry.second));
    return true;
  });
  std::sort(taken.begin(), taken.end(),
            [](const auto& a, const auto& b) { return a.first < b.first; });
  return taken;
}

template <class Predicate>
void RequestTable::drop_if(Predicate predicate, const char* why) {
  for (auto& [id, pending] : extract_if(predicate)) {
    end(std::move(pending), {StatusCode::kUnknownOutcome, why});
  }
}

void RequestTable::disconnected(NodeId node, bool ever_connected, Route route) {
  const auto is_lost = [&](const Pending& p) { return p.node == node && p.route == route; };
  if (!ever_connected) {
    // The transport discards requests for a connection that could not be made.
    std::vector<uint64_t> ids;
    for (const auto& [id, pending] : pending_) {
      if (is_lost(pending)) ids.push_back(id);
    }
    std::sort(ids.begin(), ids.end());
    for (uint64_t id : ids) not_sent(id);
    return;
  }
  drop_if(is_lost,
          "the connection to the leader broke before it responded: the outcome is unknown");
}

void RequestTable::expire(env::MonotonicTime now, const TakeBack& take_back) {
  for (auto& [id, pending] : extract_if([&](const Pending& p) { return p.deadline <= now; })) {
    if (take_back(pending.node, id)) {
      const std::string node = to_string(pending.node);
      end(std::move(pending),
          {StatusCode::kUnavailable, "the request could not be sent to node " + node + " in time"});
    } else {
      end(std::move(pending), {StatusCode::kUnknownOutcome,
                               "the other node did not respond in time: the outcome is unknown"});
    }
  }
}

void RequestTable::leave_former_leaders(env::MonotonicTime now, int64_t patience_ns,
                                        const std::function<Leader(GroupId, NodeId)>& leader,
                                        const TakeBack& take_back) {
  const auto is_left = [&](Pending& pending) {
    const Leader state = pending.write ? leader(pending.group, pending.node) : Leader::kUnchanged;
    if (state != Leader::kReplaced) {
      pending.replaced_at.reset();
      return state == Leader::kLost;
    }
    if (!pending.replaced_at) pending.replaced_at = now;
    return now - *pending.replaced_at >= patience_ns;
  };
  for (auto& [id, pending] : extract_if(is_left)) {
    MR_COVERAGE("forwarded write stops waiting for a former leader");
    if (take_back(pending.node, id)) {
      again_(pending.group, std::move(*pending.write));
    } else {
      end(std::move(pending), {StatusCode::kUnknownOutcome,
                               "the leader was lost before it responded: the outcome is unknown"});
    }
  }
}

void RequestTable::fail_all() {
  drop_if([](const Pending&) { return true; },
          "this node is shutting down: the outcome is unknown");
}

}  // namespace multiraft::host
