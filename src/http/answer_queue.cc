#include "http/answer_queue.h"

namespace multiraft::http {

void AnswerQueue::push(Exchange& exchange, bool safe) {
  exchange.safe_ = safe;
  ++exchange.references_;  // For the queue; pop() releases it.
  (last_ == nullptr ? first_ : last_->next_) = &exchange;
  last_ = &exchange;
  ++size_;
  ++in_flight_;
  if (!safe) unsafe_in_flight_ = true;
}

void AnswerQueue::finished(const Exchange& exchange) {
  --in_flight_;
  if (!exchange.safe_) unsafe_in_flight_ = false;
  const size_t bytes = exchange.response.body_bytes();
  unsent_bytes_ += bytes;
  expected_answer_bytes_ = std::max(bytes, expected_answer_bytes_ / 2);
}

void AnswerQueue::finish_interim(Exchange& exchange) {
  --in_flight_;
  exchange.interim_ = true;
  exchange.finished_ = true;
}

void AnswerQueue::pop() {
  ExchangePtr oldest;
  oldest.exchange_ = first_;
  first_ = first_->next_;
  if (first_ == nullptr) last_ = nullptr;
  --size_;
  oldest->connection_ = nullptr;
  if (!oldest->finished_ && oldest->state) oldest->state->on_abandoned();
  oldest->response.stream.reset();  // It may itself refer to the exchange.
}

void AnswerQueue::replace(Exchange& late, Exchange& substitute) {
  Exchange** link = &first_;
  while (*link != &late) link = &(*link)->next_;
  *link = &substitute;
  if (last_ == &late) last_ = &substitute;
  substitute.next_ = late.next_;
  substitute.safe_ = late.safe_;
  ++substitute.references_;
  ExchangePtr released;
  released.exchange_ = &late;
  late.connection_ = nullptr;
  if (late.state) late.state->on_abandoned();
}

Exchange* AnswerQueue::first_due() const {
  Exchange* earliest = nullptr;
  for (Exchange* each = first_; each != nullptr; each = each->next_) {
    const env::MonotonicTime limit = earliest != nullptr ? earliest->due_ : kNeverDue;
    if (!each->finished_ && each->due_ < limit) earliest = each;
  }
  return earliest;
}

bool AnswerQueue::is_streaming() const {
  return first_ != nullptr && first_->finished_ && first_->response.stream != nullptr;
}

bool AnswerQueue::may_dispatch(bool safe) const {
  if (safe) return !unsafe_in_flight_;
  return in_flight_ == 0 && !is_streaming();
}

bool AnswerQueue::may_take_another() const {
  if (is_streaming() || unsafe_in_flight_ || size_ >= pipeline_max_) return false;
  if (size_ == 0) return unsent_bytes_ < unsent_bytes_max_;
  return unsent_bytes_ + (in_flight_ + 1) * expected_answer_bytes_ <= unsent_bytes_max_;
}

}  // namespace multiraft::http
