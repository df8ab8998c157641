#include "http/exchange.h"

#include "base/assert.h"
#include "base/reuse.h"
#include "http/bundle.h"
#include "http/connection.h"

namespace multiraft::http {
namespace {

constexpr size_t kSpareMax = 1024;

}  // namespace

void Exchange::finish() {
  MR_ASSERT_MSG(!finished_, "an exchange is answered once");
  finished_ = true;
  held_.reset();
  if (is_abandoned()) return;
  is_bundled() ? bundle_->finished(*this) : connection_->exchange_finished(*this);
}

void Exchange::respond_by(env::MonotonicTime time) {
  MR_ASSERT(connection_ != nullptr);
  due_ = time;
  is_bundled() ? bundle_->time_out_at(time) : connection_->time_out_at(time);
}

void Exchange::resume() {
  if (connection_ != nullptr) connection_->resume();
}

void Exchange::abandon_when_client_closes() {
  MR_ASSERT(connection_ != nullptr);
  MR_ASSERT(!safe_);  // So it is the only one that the connection waits for.
  if (!is_bundled()) connection_->die_at_end_of_input();  // A bundle has done that already.
}

std::string Exchange::local_address() const {
  MR_ASSERT(connection_ != nullptr);
  return connection_->local_address();
}

std::string Exchange::remote_address() const {
  MR_ASSERT(connection_ != nullptr);
  return connection_->remote_address();
}

const env::Peer& Exchange::peer() const {
  MR_ASSERT(connection_ != nullptr);
  return connection_->peer();
}

const std::shared_ptr<MemoryBudget>& Exchange::budget() const {
  MR_ASSERT(connection_ != nullptr);
  return share_ ? share_ : connection_->budget();
}

bool Exchange::hold(size_t bytes) {
  MR_ASSERT(connection_ != nullptr);
  held_bytes_ += bytes;
  if (held_bytes_ < kChargedBytesMin) return true;
  held_.reset();
  held_ = MemoryCharge::take(budget(), held_bytes_);
  return held_ != nullptr;
}

void ExchangePtr::reset() {
  Exchange* exchange = std::exchange(exchange_, nullptr);
  if (exchange != nullptr && --exchange->references_ == 0) exchange->pool_->give_back(exchange);
}

ExchangePtr ExchangePool::take() {
  ++outstanding_;
  if (spare_.empty()) {
    auto* exchange = new Exchange();
    exchange->pool_ = this;
    return ExchangePtr(exchange);
  }
  Exchange* exchange = spare_.back();
  spare_.pop_back();
  return ExchangePtr(exchange);
}

void ExchangePool::give_back(Exchange* exchange) {
  --outstanding_;
  if (left_ || spare_.size() >= kSpareMax) {
    delete exchange;
    if (left_ && outstanding_ == 0) delete this;
    return;
  }
  clear_for_reuse(exchange->target, kReusedTextBytesMax);
  clear_for_reuse(exchange->host, kReusedTextBytesMax);
  clear_for_reuse(exchange->request_id, kReusedTextBytesMax);
  exchange->method = Method::kOther;
  exchange->route = 0;
  exchange->due_ = kNeverDue;
  if (exchange->state) exchange->state->clear();
  exchange->response.clear();
  exchange->held_bytes_ = 0;
  exchange->held_.reset();
  exchange->share_.reset();
  exchange->connection_ = nullptr;
  exchange->next_ = nullptr;
  exchange->bundle_ = nullptr;
  exchange->is_bundle_ = false;
  exchange->finished_ = false;
  exchange->interim_ = false;
  exchange->head_sent_ = false;
  spare_.push_back(exchange);
}

void ExchangePool::leave() {
  left_ = true;
  if (outstanding_ == 0) delete this;
}

ExchangePool::~ExchangePool() {
  for (Exchange* exchange : spare_) delete exchange;
}

}  // namespace multiraft::http
