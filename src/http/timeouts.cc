// The timeouts of Connection: those of slow clients, and those that clients set for their requests.

#include "base/coverage.h"
#include "http/connection.h"
#include "http/connection_set.h"

namespace multiraft::http {

/// Most requests are answered long before their time. They cost no timer, because sweep() starts
/// one only when the time is near.
void Connection::time_out_at(env::MonotonicTime time) {
  if (time >= due_timer_at_ || time > set_.recent_now() + set_.sweep_horizon_ns()) return;
  if (due_timer_ != 0) set_.executor().cancel(due_timer_);
  due_timer_at_ = time;
  due_timer_ = set_.executor().run_at(time, [this] {
    due_timer_ = 0;
    due_timer_at_ = kNeverDue;
    time_out_late_exchanges();
  });
}

ExchangePtr Connection::substitute_for(Exchange& late) {
  ExchangePtr substitute = set_.exchanges().take();
  substitute->connection_ = this;
  substitute->bundle_ = late.bundle_;
  substitute->number_ = late.number_;
  substitute->started_ = late.started_;
  substitute->method = late.method;
  substitute->http11_ = late.http11_;
  substitute->request_id = late.request_id;
  substitute->route = late.route;
  set_.handler().time_out(late, *substitute);
  return substitute;
}

void Connection::time_out_late_exchanges() {
  // Finishing an exchange may start other requests or close the connection.
  while (Exchange* const late = answers_.first_due()) {
    if (late->due_ > set_.now()) return time_out_at(late->due_);
    const ExchangePtr substitute = substitute_for(*late);
    answers_.replace(*late, *substitute);
    substitute->finish();
  }
}

void Connection::sweep(env::MonotonicTime now) {
  if (const Exchange* const next = answers_.first_due()) time_out_at(next->due_);
  const Limits& limits = set_.limits();
  if (writing_) {
    if (now < write_deadline_) return;
    MR_COVERAGE("client takes no answer");
    set_.stats().timeouts.add();
    return die();
  }
  if (state_ == State::kDiscard) {
    if (now - since_ >= limits.linger_ns) die();
    return;
  }
  if (input_closed_ || answers_.in_flight() > 0 || answers_.is_streaming()) return;
  const int64_t waited_ns = now - since_;
  if (state_ == State::kHead && probes_only_) {
    if (waited_ns >= limits.probe_head_timeout_ns) refuse_connection();
  } else if (state_ == State::kHead && head_began_) {
    if (waited_ns < limits.head_timeout_ns) return;
    refuse(ProtocolError::kTimeout, "the header took too long to arrive");
  } else if (state_ == State::kHead) {
    if (waited_ns >= limits.idle_timeout_ns) die();
  } else if (waited_ns >= limits.body_window_ns) {
    if (request_.body.size() - window_bytes_ < limits.body_window_bytes_min) {
      refuse(ProtocolError::kTimeout, "the body is arriving too slowly");
      return;
    }
    since_ = now;
    window_bytes_ = request_.body.size();
  }
}

}  // namespace multiraft::http
