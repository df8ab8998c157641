#include "rest/watch_stream.h"

#include <string>

#include "base/coverage.h"
#include "base/limits.h"
#include "rest/key_text.h"

namespace multiraft::rest {
namespace {

/// Larger events are copied for each client; sending them takes longer than copying.
constexpr size_t kKeptEventBytesMax = 64 * limits::kKiB;

}  // namespace

void send_events(http::Response& response, std::unique_ptr<http::BodyStream> events) {
  response.content_type = "text/event-stream";
  response.headers.append("Cache-Control: no-store\r\n");
  response.stream = std::move(events);
}

const http::BodyPiece* LastEvent::find_or_make(const service::Watch::Batch& batch,
                                               const std::shared_ptr<MemoryBudget>& budget) {
  const kv::Change& change = batch.changes.front();
  const std::shared_ptr<const void>& owner = batch.owners.front();
  const bool same_owner = !owner_.owner_before(owner) && !owner.owner_before(owner_);
  if (same_owner && change_ == change.key.data()) return &event_;
  if (change.key.size() + change.value.size() > kKeptEventBytesMax) return nullptr;
  std::string text;
  append_event(text, change);
  std::shared_ptr<const MemoryCharge> charge;
  if (text.size() >= kChargedBytesMin) {
    charge = MemoryCharge::take(budget, text.size());
    if (!charge) return nullptr;
  }
  event_ = {SharedBytes::copy_of(text), std::move(charge)};
  owner_ = owner;
  change_ = change.key.data();
  return &event_;
}

http::BodyStream::State WatchStream::next(size_t bytes_max, bool closing,
                                          std::vector<http::BodyPiece>& pieces) {
  // Other members have the same history, so the client can continue there.
  if (closing) return State::kEnd;
  service::Watch::Batch batch;
  service::Watch::State state = watch_->next(bytes_max, batch);
  if (batch.changes.size() == 1 && !batch.progress && state == service::Watch::State::kOpen) {
    if (const http::BodyPiece* event = last_->find_or_make(batch, budget_)) {
      pieces.push_back(*event);
      return State::kOpen;
    }
  }
  std::string text;
  for (const kv::Change& change : batch.changes) append_event(text, change);
  if (batch.progress) {
    // Without an id the client keeps its old position.
    if (batch.through) text.append("id: ").append(to_string(*batch.through)).append("\n");
    text += kProgressEvent;
  }
  std::shared_ptr<const MemoryCharge> charge;
  if (text.size() >= kChargedBytesMin) {
    charge = MemoryCharge::take(budget_, text.size());
    if (!charge) {
      MR_COVERAGE("watch ended: too many bytes wait for other clients");
      text.clear();
      state = service::Watch::State::kLagging;
    }
  }
  if (state == service::Watch::State::kLagging) text += kLaggingEvent;
  if (!text.empty()) pieces.push_back({SharedBytes::copy_of(text), std::move(charge)});
  return state == service::Watch::State::kOpen ? State::kOpen : State::kEnd;
}

}  // namespace multiraft::rest
