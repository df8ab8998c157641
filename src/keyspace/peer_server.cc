#include "keyspace/peer_server.h"

#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "keyspace/range_codec.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kResumeLookNs = env::kMillisecond;

Status no_room_for_answer() {
  return {StatusCode::kUnknownOutcome,
          "too many bytes of responses are waiting to be sent: try again after a moment"};
}

admission::Deadline deadline_of(host::PeerPatience patience, env::MonotonicTime now) {
  admission::Deadline deadline{.is_firm = patience.timeout_ms != 0};
  deadline.at =
      now + (deadline.is_firm ? patience.timeout_ms * env::kMillisecond : kRemoteTimeoutNs);
  if (patience.leader_wait_ms != 0) {
    deadline.leader_wait_ns = patience.leader_wait_ms * env::kMillisecond;
  }
  return deadline;
}

}  // namespace

void PeerServer::serve(NodeId from, const CallPayload& request, host::PeerPatience patience,
                       Done done) {
  Result<RangeRequest> decoded = decode_request(request);
  if (!decoded) return done(decoded.status());
  const admission::Deadline deadline = deadline_of(patience, ranges_.clock.now());
  const bool reads =
      decoded->kind == RangeRequest::Kind::kRead || decoded->kind == RangeRequest::Kind::kPart ||
      decoded->kind == RangeRequest::Kind::kScan || decoded->kind == RangeRequest::Kind::kChanges;
  Forwarded forwarded{from, ranges_.accounts->for_peer(deadline, decoded->tenant),
                      reads ? request : CallPayload(), std::move(done)};
  if (const Status admitted = admit(*decoded, forwarded.account); !admitted) {
    const std::string where = "the request was forwarded to a member that has its keys, where ";
    return forwarded.done(
        CallPayload(encode_reply(failed_reply({admitted.code(), where + admitted.message()}))));
  }
  // It must not keep a whole frame alive while it waits for a leader or a lock.
  forwarded.read.body = std::move(forwarded.read.body).trimmed();
  execute(std::move(forwarded), std::move(*decoded));
}

// The steps of a transaction must pass, because they release its locks. So must the parts of a
// deletion, which would otherwise end half done.
Status PeerServer::admit(const RangeRequest& request, const admission::Account& account) const {
  admission::ParentBudget* const parent = ranges_.options.parent;
  const bool is_small_write = (request.kind == RangeRequest::Kind::kWrite ||
                               request.kind == RangeRequest::Kind::kTransaction) &&
                              admission::ParentBudget::is_small_write(request.command.size());
  const bool is_exempt =
      is_small_write || request.kind == RangeRequest::Kind::kStep ||
      request.kind == RangeRequest::Kind::kErase || request.kind == RangeRequest::Kind::kSplit ||
      request.kind == RangeRequest::Kind::kPin || request.kind == RangeRequest::Kind::kFence ||
      &account.tenant() == &ranges_.accounts->background().tenant();
  return parent == nullptr || is_exempt ? Status::ok() : parent->admit(account.tenant());
}

void PeerServer::execute(Forwarded forwarded, RangeRequest request) {
  Caller caller = Caller::forwarded_by_node(forwarded.account);
  caller.reservation = request.reservation;
  ranges_.call(caller, std::move(request), RangeCaller::Repeat::kNothing,
               [this, forwarded = std::move(forwarded)](RangeReply reply) mutable {
                 const bool may_pass = !reply.is_ok() && !forwarded.read.body.empty() &&
                                       reply.error().code == StatusCode::kOverloaded &&
                                       (pacer_.is_sending() || !postponed_.empty());
                 if (may_pass && postponed_.size() < limit_of("postponed reads", kPostponedMax)) {
                   postpone(std::move(forwarded), std::move(reply));
                 } else {
                   respond(std::move(forwarded), std::move(reply));
                 }
                 resume_later();
               });
}

void PeerServer::postpone(Forwarded forwarded, RangeReply refusal) {
  MR_COVERAGE("forwarded read waits for memory");
  if (forwarded.gives_up_at == env::MonotonicTime()) {
    forwarded.gives_up_at = forwarded.account.wait_until(ranges_.clock.now());
  }
  forwarded.refusal = std::move(refusal);
  postponed_.push_back(std::move(forwarded));
}

void PeerServer::resume_later() {
  if (postponed_.empty() || std::exchange(is_resuming_, true)) return;
  ranges_.later(kResumeLookNs, [this] { resume(); });
}

void PeerServer::resume() {
  const env::MonotonicTime now = ranges_.clock.now();
  while (!postponed_.empty() && (ranges_.is_stopped() || postponed_.front().gives_up_at <= now)) {
    Forwarded late = std::move(postponed_.front());
    postponed_.pop_front();
    late.done(CallPayload(encode_reply(late.refusal)));
  }
  is_resuming_ = false;
  // The next read does not wait for the end of this one, which may find its key locked.
  resume_later();
  if (postponed_.empty() || pacer_.has_waiting()) return;
  Forwarded next = std::move(postponed_.front());
  postponed_.pop_front();
  Result<RangeRequest> request = decode_request(next.read);
  execute(std::move(next), std::move(*request));
}

void PeerServer::respond(Forwarded forwarded, RangeReply reply) {
  Done& done = forwarded.done;
  const size_t bytes = reply.is_ok() ? value_bytes(reply.value()) : 0;
  if (bytes < AnswerPacer::kPacedBytesMin) return done(CallPayload(encode_reply(reply)));
  // The values of reads and scans are counted already.
  std::shared_ptr<const MemoryCharge> charge;
  if (std::holds_alternative<service::WriteAnswer>(reply.value())) {
    charge = MemoryCharge::take(forwarded.account.memory(), bytes);
    if (!charge) return done(no_room_for_answer());
  }
  pacer_.pace(forwarded.from, bytes,
              [reply = std::move(reply), charge, done = std::move(done)](bool may_send) mutable {
                if (!may_send) {
                  done(no_room_for_answer());
                  return SharedBytes();
                }
                SharedBytes encoded = encode_reply(reply);
                done(CallPayload(encoded));
                return encoded;
              });
}

}  // namespace multiraft::keyspace
