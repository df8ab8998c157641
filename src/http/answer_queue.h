#pragma once
// The unanswered requests of one connection, oldest first. Answers are sent in the order of the
// requests (RFC 9112, 9.3.2).

#include <algorithm>
#include <cstddef>

#include "http/exchange.h"

namespace multiraft::http {

/// On the thread of the connection's worker.
class AnswerQueue {
 public:
  /// `pipeline_max`: limit for unanswered requests; `unsent_bytes_max`: limit for answers that the
  /// client has not received.
  AnswerQueue(size_t pipeline_max, size_t unsent_bytes_max)
      : pipeline_max_(pipeline_max),
        unsent_bytes_max_(unsent_bytes_max),
        expected_answer_bytes_(unsent_bytes_max / 2) {}

  /// `safe`: the request changes nothing.
  void push(Exchange& exchange, bool safe);
  /// An answer is ready. Older ones may not be.
  void finished(const Exchange& exchange);
  /// The same for "100 Continue", which has its place in the order but is no answer.
  void finish_interim(Exchange& exchange);
  /// The oldest answer was sent, or nobody will read it.
  void pop();
  /// Abandons an exchange that is not finished, and gives its place to another one.
  void replace(Exchange& late, Exchange& substitute);
  /// The unfinished exchange with the earliest Exchange::respond_by(); null if none has that.
  Exchange* first_due() const;
  /// `bytes` bytes of finished answers were sent.
  void written(size_t bytes) { unsent_bytes_ -= bytes; }

  bool empty() const { return first_ == nullptr; }
  Exchange* first() const { return first_; }
  bool has_one() const { return first_ == last_; }
  /// Number of requests whose answers are not ready.
  size_t in_flight() const { return in_flight_; }
  /// True while the oldest answer has a body stream that has begun but not ended: nothing after it
  /// can be sent.
  bool is_streaming() const;
  /// Several requests of a connection may run at the same time only if all of them are safe.
  bool may_dispatch(bool safe) const;
  /// No more requests are read while the client does not receive its answers: requests are small,
  /// but their answers may be large.
  bool may_take_another() const;

 private:
  const size_t pipeline_max_;
  const size_t unsent_bytes_max_;
  Exchange* first_ = nullptr;
  Exchange* last_ = nullptr;
  size_t size_ = 0;
  size_t in_flight_ = 0;
  bool unsafe_in_flight_ = false;
  size_t unsent_bytes_ = 0;  ///< Size of finished answers that are not sent.
  /// Expected size of the next answer, based on earlier ones. Initially half of the limit for
  /// unsent bytes, so that only two of many requests for large values are processed at first.
  size_t expected_answer_bytes_;
};

}  // namespace multiraft::http
