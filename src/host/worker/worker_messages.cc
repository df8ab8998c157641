// Messages from and to other nodes.

#include <algorithm>
#include <functional>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/sorted_ids.h"
#include "base/tagged_fields.h"
#include "host/replica/propose_codec.h"
#include "host/worker/worker.h"
#include "nodes/node_table.h"
#include "wire/call_tags.h"

namespace multiraft::host {
namespace {

/// True if the leader or candidate that receives it counts the sender as a working member.
bool counts_as_ack(raft::MessageType type) {
  return type == raft::MessageType::kAppResp || type == raft::MessageType::kHeartbeatResp ||
         type == raft::MessageType::kVoteResp || type == raft::MessageType::kPreVoteResp;
}

wire::Response response_with(uint64_t id, StatusCode code, CallPayload payload) {
  return {id, code, std::move(payload.body), 0, std::move(payload.tags)};
}

}  // namespace

/// A member whose disk hangs (trap 37) must neither count as working nor be elected.
bool Worker::is_withheld(const raft::Message& message) {
  if (!counts_as_ack(message.type)) return false;
  // The write that was just completed may have ended the stall.
  disk_.watch(*log_, now());
  return disk_.stalled();
}

void Worker::send(GroupId group, raft::Message message) {
  if (disk_.stalled() && is_withheld(message)) return;
  const NodeId to = message.to.node();
  links_.send(to, wire::GroupMessage{group, std::move(message)});
}

void Worker::on_message(NodeId from, wire::GroupMessage message) {
  if (!running()) return;
  const uint32_t owner = node_.worker_of(message.group);
  if (owner == index_) {
    deliver(from, std::move(message));
  } else {
    mail_[owner].push_back({from, std::move(message)});
  }
}

void Worker::on_batch_end(NodeId) {
  for (uint32_t owner = 0; owner < mail_.size(); ++owner) {
    if (mail_[owner].empty()) continue;
    Worker& other = *node_.workers[owner];
    other.executor().post([&other, watch = other.lifetime_.watch(),
                           mail = std::exchange(mail_[owner], {})]() mutable {
      if (watch.ended() || !other.running()) return;
      for (Mail& m : mail) other.deliver(m.from, std::move(m.message));
    });
  }
}

void Worker::deliver(NodeId from, wire::GroupMessage message) {
  raft::Message& inner = message.message;
  Replica* to = find(message.group, inner.to);
  // A replica id contains its node, which must match the connection that the message came on.
  if (inner.from.node() != from) {
    MR_COVERAGE("message of a replica that is not the sender's");
    return;
  }
  if (!to) {
    ++counts_.sums.stray_messages;
    listener().on_stray_message(message.group, from, inner.from, inner.to);
    starting_.messages.add(from, std::move(message), now());
    return;
  }
  if (to->core().conf_state().excludes(inner.from)) {
    // Not a member as far as known here: removed, or too new for this replica to know.
    listener().on_stray_message(message.group, from, inner.from, inner.to);
  }
  if (disk_.stalled() && !inner.entries.empty() &&
      log_->bytes_pending() > limits::kLogPendingBytesStalledMax) {
    MR_COVERAGE("entries dropped while the disk hangs");
    return;  // The leader repeats them when this disk works again.
  }
  // The time only spaces warnings, which is not worth a look at the clock for each message.
  if (!arrival_.accept(from, message, schedule_.tick_time())) return;
  to->scheduling.is_dormant = false;
  to->step(std::move(inner));
}

void Worker::deliver_early(GroupId group) {
  for (EarlyMessages::Early& early : starting_.messages.take(group, now())) {
    deliver(early.from, std::move(early.message));
  }
}

void Worker::on_request(const transport::Process& from, wire::Request request) {
  if (!running()) return;
  if (const Status known = wire::check_required_tags(request.tags); !known) {
    return respond(from, request.id, known.code(),
                   request.kind == wire::RequestKind::kPropose
                       ? encode_write_result(WriteResult::failure(known))
                       : SharedBytes::copy_of(known.message()));
  }
  if (request.kind == wire::RequestKind::kPropose) {
    Worker& owner = node_.owner_of(request.group);
    if (&owner == this) {
      propose_for(from, std::move(request));
      return;
    }
    owner.executor().post(
        [&owner, watch = owner.lifetime_.watch(), from, request = std::move(request)]() mutable {
          if (!watch.ended() && owner.running()) {
            owner.propose_for(from, std::move(request));
          }
        });
    return;
  }
  auto send = [this, from, id = request.id, kind = request.kind](StatusCode code,
                                                                 CallPayload payload) {
    if (kind != wire::RequestKind::kKeys) return respond(from, id, code, std::move(payload));
    if (!running()) return;
    if (links_.send(from, response_with(id, code, std::move(payload)))) {
      return schedule_.turn_soon();
    }
    // Short answers have a queue of their own. This one saves the other node from a timeout.
    respond(from, id, StatusCode::kUnknownOutcome,
            SharedBytes::copy_of(
                "too many bytes of responses are waiting to be sent: try again after a moment"));
  };
  listener().on_request(from.node, std::move(request),
                        env::posted_to(executor_, if_alive(lifetime_, std::move(send))));
}

void Worker::propose_for(const transport::Process& from, wire::Request request) {
  const GroupId id = request.group;
  auto answer = [this, watch = lifetime_.watch(), from,
                 request_id = request.id](WriteResult result) {
    if (watch.ended()) return;
    if (result.result.data.size() >= limits::kFrameBytesMax - limits::kMiB) {
      // The answer would be dropped, and the other node would wait for it in vain.
      result.status = {StatusCode::kUnknownOutcome,
                       "the command was applied, but its result of " +
                           std::to_string(result.result.data.size()) +
                           " bytes is too large to be sent to another node"};
    }
    const StatusCode code = result.status.code();
    respond(from, request_id, code, encode_write_result(result));
  };
  Replica* owner = replicas_.find(id);
  if (!owner || owner->core().role() != raft::Role::kLeader) {
    MR_COVERAGE("forwarded write refused");
    return answer(
        WriteResult::failure(Status(StatusCode::kNotLeader, "this node does not lead the group")));
  }
  if (request.payload.empty() || request.payload.size() > limits::kProposalBytesMax) {
    // The sending node has checked this, but it is another process that may be wrong.
    MR_COVERAGE("forwarded write beyond the limit refused");
    return answer(WriteResult::failure(
        Status(StatusCode::kTooLarge, "the command is empty or larger than a proposal may be")));
  }
  if (!arrival_.accept(from.node, request, schedule_.tick_time())) {
    return answer(WriteResult::failure(
        Status(StatusCode::kUnavailable, "the command failed its checksum on arrival")));
  }
  PendingWrite write;
  if (!read_tagged(request.tags, CallTag::kWriteTenant, write.patience.tenant)) {
    return answer(WriteResult::failure(
        Status(StatusCode::kInvalidArgument, "the tenant of the forwarded write is malformed")));
  }
  ++counts_.sums.writes;
  write.command = std::move(request.payload);
  write.checksum = request.checksum;
  // Nobody waits for it longer than the node that forwarded it.
  const int64_t awaited_ns = request.timeout_ms * env::kMillisecond;
  write.deadline = now() + (awaited_ns > 0 ? std::min(awaited_ns, options().request_timeout_ns)
                                           : options().request_timeout_ns);
  write.done = std::move(answer);
  write.forwarded = true;
  owner->write(std::move(write));
}

void Worker::respond(const transport::Process& to, uint64_t request_id, StatusCode code,
                     CallPayload payload) {
  if (!running()) return;
  links_.send(to, response_with(request_id, code, std::move(payload)));
  schedule_.turn_soon();
}

void Worker::forward(GroupId group, NodeId leader, PendingWrite write) {
  ++counts_.sums.writes_forwarded;
  wire::Request request;
  request.kind = wire::RequestKind::kPropose;
  request.group = group;
  request.payload = write.command;
  request.checksum = write.checksum;
  request.tags = with_tagged({}, CallTag::kWriteTenant, write.patience.tenant);
  write.deadline = std::min(write.deadline, write.patience.deadline);
  end_requests_at(write.patience.deadline);
  request.timeout_ms = static_cast<uint32_t>(
      std::clamp<int64_t>((write.deadline - now()) / env::kMillisecond, 1, UINT32_MAX));
  const uint64_t id = requests_.add_write(group, leader, std::move(write));
  request.id = id;
  // The leader may be about to be replaced, and a write that was sent to it could not be retried.
  if (is_silent(leader) && liveness_.grace_ticks(leader) > 0) return requests_.not_sent(id);
  const Result<RequestTable::Route> route = links_.send(leader, std::move(request));
  if (route) return requests_.queued(id, *route);
  // The write waits for an unreachable leader, but is refused if the send queue is full.
  if (route.status().code() == StatusCode::kUnavailable) return requests_.not_sent(id);
  requests_.refused(id, route.status());
}

void Worker::end_hopeless_requests() {
  if (requests_.empty()) return;
  const auto take_back = [this](NodeId node, uint64_t id) { return links_.take_back(node, id); };
  requests_.expire(now(), take_back);
  const auto state_of_leader = [this](GroupId group, NodeId node) {
    using Leader = RequestTable::Leader;
    const Replica* const replica = replicas_.find(group);
    const NodeId leader = replica != nullptr ? replica->known_leader().node() : NodeId();
    if (leader == node) return Leader::kUnchanged;
    if (is_silent(node)) return Leader::kLost;
    return leader ? Leader::kReplaced : Leader::kUnchanged;
  };
  requests_.leave_former_leaders(now(), options().election_ns, state_of_leader, take_back);
  end_requests_at(std::max(requests_.next_punctual_deadline(), now() + Alarm::kIntervalNsMin));
}

void Worker::end_requests_at(env::MonotonicTime deadline) {
  if (deadline == Patience::kNever) return;
  if (!requests_alarm_.set(deadline, now(), options().heartbeat_ns)) return;
  executor_.run_at(deadline, if_alive(open_, [this, deadline] {
                     if (requests_alarm_.ring(deadline)) end_hopeless_requests();
                   }));
}

bool Worker::is_silent(NodeId node) const {
  return liveness_.silent_ticks(node) >= options().election_ns / options().heartbeat_ns;
}

void Worker::on_response(NodeId from, wire::Response response) {
  const uint32_t asker = worker_of_request(response.id);
  if (asker == index_) {
    requests_.answered(from, response);
    return;
  }
  if (asker >= options().workers) return;
  Worker& other = *node_.workers[asker];
  other.executor().post(
      [&other, watch = other.open_.watch(), from, response = std::move(response)] {
        if (!watch.ended()) other.requests_.answered(from, response);
      });
}

void Worker::on_disconnected(NodeId node, bool ever_connected) {
  const RequestTable::Route route = links_.note_break(node);
  for (uint32_t i = 0; i < options().workers; ++i) {
    if ((links_.passengers() >> i & 1) == 0) continue;
    Worker& other = *node_.workers[i];
    other.posted_here(std::bind_front(&Worker::route_ended, &other))(node, ever_connected, route);
  }
  route_ended(node, ever_connected, route);
}

void Worker::route_ended(NodeId node, bool ever_connected, RequestTable::Route route) {
  if (!running()) return;
  requests_.disconnected(node, ever_connected, route);
  if (!ever_connected) return;
  for (Replica* replica : replicas_.led_by(options().identity.node)) replica->member_down(node);
  liveness_.disconnected(node);
  leaders_down(node);
  listener().on_node_down(node);
}

}  // namespace multiraft::host
