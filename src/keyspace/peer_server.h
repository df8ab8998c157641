#pragma once
// Executes the requests for keys that the routers of other nodes send.

#include <cstddef>
#include <deque>
#include <memory>

#include "base/call_payload.h"
#include "keyspace/answer_pacer.h"
#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

/// A node stops reading from its clients while their responses use up its memory. It cannot stop
/// reading from another node, so the reads of such a burst find no memory. They wait here instead,
/// without their values, and run again one by one as the earlier responses leave.
///
/// One per router, used on its thread.
class PeerServer {
 public:
  using Done = Callback<void(Result<CallPayload>)>;

  static constexpr size_t kPostponedMax = 1'024;

  explicit PeerServer(RangeCaller& ranges) : ranges_(ranges), pacer_(ranges) {}

  void serve(NodeId from, const CallPayload& request, host::PeerPatience patience, Done done);
  /// Call it after RangeCaller::stop().
  void stop() { pacer_.stop(); }
  /// Any thread.
  size_t response_bytes() const { return pacer_.bytes(); }

 private:
  struct Forwarded {
    NodeId from;
    admission::Account account;
    CallPayload read;  ///< The request, if it may be postponed.
    Done done;
    env::MonotonicTime gives_up_at{};
    RangeReply refusal{};
  };

  Status admit(const RangeRequest& request, const admission::Account& account) const;
  void execute(Forwarded forwarded, RangeRequest request);
  void postpone(Forwarded forwarded, RangeReply refusal);
  void resume_later();
  void resume();
  void respond(Forwarded forwarded, RangeReply reply);

  RangeCaller& ranges_;
  AnswerPacer pacer_;
  std::deque<Forwarded> postponed_;
  bool is_resuming_ = false;  ///< A timer is set for the next postponed read.
};

}  // namespace multiraft::keyspace
