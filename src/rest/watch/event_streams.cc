#include "rest/watch/event_streams.h"

#include <span>
#include <string>

#include "api/text.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

/// Larger events are copied for each client; sending them takes longer than copying.
constexpr size_t kKeptEventBytesMax = 64 * limits::kKiB;

/// If other clients use all memory, a merged watch waits for up to half a minute. Not for ever:
/// the changes that it holds meanwhile may be what the others wait for.
constexpr int64_t kMemoryPauseNs = 250 * env::kMillisecond;
constexpr int kMemoryPausesMax = 120;

/// Tells the client to reconnect, starting after the last event it has received.
constexpr std::string_view kLaggingEvent = "event: lagging\ndata: {}\n\n";
constexpr std::string_view kProgressEvent = "event: progress\ndata: {}\n\n";

void append_event(std::string& out, const kv::Change& change) {
  out += change.removed ? "event: delete\ndata: {" : "event: put\ndata: {";
  api::append_bytes(out, "key", change.key);
  if (!change.removed) api::append_bytes(out += ',', "value", change.value);
  api::append_number(out += ',', "etag", change.revision.value);
  out += "}\n\n";
}

void append_id(std::string& out, std::string_view id) {
  out.append("id: ").append(id).append("\n");
}

/// A client resumes after the id of the last event that it got, so only the last change of an entry
/// may have the entry's index. The others get the index before it, and not none: multiraftctl and
/// the nodes of cluster version 2 skip a change without an id.
void append_numbered_events(std::string& out, std::span<const kv::Change> changes,
                            bool is_last_complete = true) {
  for (size_t i = 0; i < changes.size(); ++i) {
    const uint64_t index = changes[i].revision.value;
    const bool ends_entry =
        i + 1 < changes.size() ? changes[i + 1].revision.value != index : is_last_complete;
    append_id(out, std::to_string(ends_entry ? index : index - 1));
    append_event(out, changes[i]);
  }
}

}  // namespace

void send_events(http::Response& response, std::unique_ptr<http::BodyStream> events) {
  response.content_type = "text/event-stream; charset=utf-8";
  // Without the second field nginx holds events back until its buffer is full.
  response.headers.append("Cache-Control: no-store\r\nX-Accel-Buffering: no\r\n");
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
  append_numbered_events(text, batch.changes);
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
  append_numbered_events(text, batch.changes);
  if (batch.progress) {
    // Without an id the client keeps its old position.
    if (batch.through) append_id(text, to_string(*batch.through));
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

std::string MergedStream::batch_text() {
  const std::vector<kv::Change>& changes = batch_->changes;
  std::string text;
  std::string id;
  if (is_one_range_) {
    const kv::Revision through = changes_->position().begin()->second;
    append_numbered_events(text, changes, changes.empty() || changes.back().revision <= through);
    id = to_string(through);
  } else {
    for (const kv::Change& change : changes) append_event(text, change);
    if (batch_->progress) id = position_text(changes_->position());
  }
  // The client could not send it back. It learns the reason when it connects again.
  is_last_batch_ |= id.size() > kPositionBytesMax;
  if (batch_->progress && id.size() <= kPositionBytesMax) {
    append_id(text, id);
    text += kProgressEvent;
  }
  return text;
}

http::BodyStream::State MergedStream::next(size_t bytes_max, bool closing,
                                           std::vector<http::BodyPiece>& pieces) {
  if (closing) return State::kEnd;
  if (is_pausing_) return State::kOpen;
  if (!batch_) is_last_batch_ = changes_->next(bytes_max, batch_.emplace()).has_value();
  std::string text = batch_text();
  std::shared_ptr<const MemoryCharge> charge;
  if (text.size() >= kChargedBytesMin) {
    charge = MemoryCharge::take(exchange_.budget(), text.size());
    if (!charge && ++pauses_ <= kMemoryPausesMax) {
      MR_COVERAGE("watch waits for memory");
      is_pausing_ = true;
      timer_.after(kMemoryPauseNs, if_alive(lifetime_, [this] {
                     is_pausing_ = false;
                     exchange_.resume();
                   }));
      return State::kOpen;
    }
    if (!charge) text.clear();
    is_last_batch_ |= !charge;
  }
  batch_.reset();
  pauses_ = 0;
  if (is_last_batch_) text += kLaggingEvent;
  if (!text.empty()) pieces.push_back({SharedBytes::copy_of(text), std::move(charge)});
  return is_last_batch_ ? State::kEnd : State::kOpen;
}

}  // namespace multiraft::rest
