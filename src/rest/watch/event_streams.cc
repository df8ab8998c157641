#include "rest/watch/event_streams.h"

#include <span>
#include <string>
#include <utility>

#include "api/text.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "responses/history.h"
#include "responses/writer.h"
#include "rest/charged_text.h"
#include "rest/handlers.h"
#include "rest/in_turn.h"
#include "rest/key_text.h"
#include "rest/request_state.h"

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

void append_event(TextWriter& writer, const kv::Change& change, bool with_expiry = false) {
  std::string& out = writer.text();
  out += change.removed ? "event: delete\ndata: {" : "event: put\ndata: {";
  writer.append_bytes("key", change.key);
  if (!change.removed) {
    out += ',';
    writer.append_bytes("value", change.value);
  }
  append_version(out, change.etag(),
                 with_expiry && !change.removed ? change.expires_at : kv::WallTime());
  if (change.written) api::append_number(out += ',', "index", change.revision.value);
  out += "}\n\n";
}

void append_event(TextWriter& writer, const keyspace::DeletedSpan& span) {
  writer.text() += "event: delete_span\ndata: ";
  responses::write_json(writer, responses::DeletedSpan<responses::Borrowed>{span.start, span.end,
                                                                            span.revision.value});
  writer.text() += "\n\n";
}

void append_id(std::string& out, std::string_view prefix, std::string_view id) {
  out.append("id: ").append(prefix).append(id).append("\n");
}

http::BodyPiece progress_event(std::string_view id_prefix, std::string_view id) {
  std::string text;
  append_id(text, id_prefix, id);
  return {SharedBytes::copy_of(text.append(kProgressEvent)), nullptr};
}

/// A client resumes after the id of the last event that it got, so only the last change of an entry
/// may have the entry's index. The others get the index before it, and not none, because
/// multiraftctl skips a change without an id.
void append_numbered_events(TextWriter& out, std::string_view id_prefix,
                            std::span<const kv::Change> changes, bool is_last_complete = true) {
  for (size_t i = 0; i < changes.size(); ++i) {
    const uint64_t index = changes[i].revision.value;
    const bool ends_entry =
        i + 1 < changes.size() ? changes[i + 1].revision.value != index : is_last_complete;
    append_id(out.text(), id_prefix, std::to_string(ends_entry ? index : index - 1));
    append_event(out, changes[i]);
  }
}

/// Adds a comment every second, so that a client soon notices a frozen or unreachable node. It does
/// not wait for the account's turn, because a node that is only busy should keep its clients.
class HeartbeatStream final : public http::BodyStream {
 public:
  HeartbeatStream(http::Exchange& exchange, std::unique_ptr<http::BodyStream> events)
      : exchange_(exchange), timer_(context_of(exchange).forwarder), events_(std::move(events)) {
    schedule();
  }

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override {
    const size_t pieces_before = pieces.size();
    const State state = events_->next(bytes_max, closing, pieces);
    const bool is_due = std::exchange(is_due_, false);
    if (pieces.size() > pieces_before) {
      beats_without_event_ = 0;
    } else if (is_due && state == State::kOpen && beats_without_event_ < kBeatsWithoutEventMax) {
      ++beats_without_event_;
      pieces.push_back({SharedBytes::copy_of(kComment), nullptr});
    }
    return state;
  }

 private:
  static constexpr std::string_view kComment = ":\n\n";
  /// A working watch reports its progress within ten seconds. If it does not, for example on a
  /// partitioned node, heartbeats must not keep the client from trying another node.
  static constexpr int kBeatsWithoutEventMax = 10;

  void schedule() {
    timer_.after(env::kSecond, if_alive(lifetime_, [this] {
                   is_due_ = true;
                   schedule();
                   exchange_.resume();
                 }));
  }

  http::Exchange& exchange_;
  Forwarder& timer_;
  const std::unique_ptr<http::BodyStream> events_;
  bool is_due_ = false;
  int beats_without_event_ = 0;
  Lifetime lifetime_;
};

}  // namespace

void send_events(http::Exchange& exchange, std::unique_ptr<http::BodyStream> events) {
  http::Response& response = exchange.response;
  response.content_type = "text/event-stream; charset=utf-8";
  // Without the second field nginx holds events back until its buffer is full.
  response.headers.append("Cache-Control: no-store, no-transform\r\nX-Accel-Buffering: no\r\n");
  response.stream = stream_in_turn(exchange, std::move(events));
  if (!state_of(exchange).wants_heartbeats) return;
  response.add_header("Multiraft-Heartbeat", "true");
  response.stream = std::make_unique<HeartbeatStream>(exchange, std::move(response.stream));
}

const http::BodyPiece* LastEvent::find_or_make(const service::Watch::Batch& batch,
                                               std::string_view id_prefix,
                                               const std::shared_ptr<MemoryBudget>& budget) {
  const kv::Change& change = batch.changes.front();
  const std::shared_ptr<const void>& owner = batch.owners.front();
  const bool same_owner = !owner_.owner_before(owner) && !owner.owner_before(owner_);
  if (same_owner && change_ == change.key.data() && id_prefix_ == id_prefix) return &event_;
  if (change.key.size() + change.value.size() > kKeptEventBytesMax) return nullptr;
  std::optional<http::BodyPiece> event = make_charged_text(
      budget, [&](TextWriter& out) { append_numbered_events(out, id_prefix, batch.changes); });
  if (!event) return nullptr;
  event_ = std::move(*event);
  owner_ = owner;
  id_prefix_ = id_prefix;
  change_ = change.key.data();
  return &event_;
}

http::BodyStream::State WatchStream::next(size_t bytes_max, bool closing,
                                          std::vector<http::BodyPiece>& pieces) {
  service::Watch::Batch batch;
  const std::optional<kv::Revision> position_before = watch_->position();
  service::Watch::State state = watch_->next(bytes_max, batch);
  // The client continues on another member. If that has restarted, it lacks older history.
  if (closing && watch_->position() > batch.through) {
    batch.progress = true;
    batch.through = watch_->position();
  }
  const bool goes_on = !closing && state == service::Watch::State::kOpen;
  if (batch.changes.size() == 1 && !batch.progress && goes_on) {
    if (const http::BodyPiece* event = last_->find_or_make(batch, id_prefix_, budget_)) {
      pieces.push_back(*event);
      return State::kOpen;
    }
  }
  std::optional<http::BodyPiece> events = make_charged_text(budget_, [&](TextWriter& out) {
    append_numbered_events(out, id_prefix_, batch.changes, !batch.ends_within_entry);
    if (!batch.progress) return;
    // Without an id the client keeps its old position.
    if (batch.through) append_id(out.text(), id_prefix_, to_string(*batch.through));
    out.text() += kProgressEvent;
  });
  if (!events) {
    MR_COVERAGE("watch ended: too many bytes wait for other clients");
    state = service::Watch::State::kLagging;
    if (position_before) pieces.push_back(progress_event(id_prefix_, to_string(*position_before)));
  } else if (!events->bytes.empty()) {
    pieces.push_back(std::move(*events));
  }
  if (state == service::Watch::State::kLagging) {
    pieces.push_back({SharedBytes::copy_of(kLaggingEvent), nullptr});
  }
  return goes_on && state == service::Watch::State::kOpen ? State::kOpen : State::kEnd;
}

MergedStream::MergedStream(std::unique_ptr<keyspace::ChangeStream> changes, Form form, IdFormat ids,
                           bool is_new, http::Exchange& exchange, Forwarder& timer)
    : changes_(std::move(changes)),
      form_(form),
      ids_(std::move(ids)),
      exchange_(exchange),
      timer_(timer) {
  // After a break a client without a position would begin again, and miss what lies between.
  if (is_new) batch_.emplace().progress = true;
}

void MergedStream::write_batch(TextWriter& out) {
  const std::vector<kv::Change>& changes = batch_->changes;
  std::optional<std::string> id;
  if (form_ == Form::kOneRange) {
    const kv::Revision through = changes_->position().begin()->second;
    append_numbered_events(out, ids_.prefix, changes,
                           changes.empty() || changes.back().revision <= through);
    id = ids_.prefix + to_string(through);
  } else {
    for (const keyspace::DeletedSpan& span : batch_->deleted_spans) append_event(out, span);
    for (const kv::Change& change : changes) append_event(out, change, form_ == Form::kCheckpoints);
    if (batch_->progress) id = ids_.id_of(changes_->position());
  }
  if (!batch_->progress) return;
  if (!id) {
    // The client could not send it back. It learns the reason when it connects again.
    is_last_batch_ = true;
    return;
  }
  append_id(out.text(), {}, *id);
  if (batch_->checkpoint) {
    out.text().append(batch_->is_idle ? "event: idle" : "event: checkpoint");
    out.text() += "\ndata: ";
    responses::write_json(out, responses::Checkpoint{api::time_text(batch_->checkpoint->value)});
    out.text() += "\n\n";
  } else {
    out.text() += kProgressEvent;
  }
}

http::BodyStream::State MergedStream::next(size_t bytes_max, bool closing,
                                           std::vector<http::BodyPiece>& pieces) {
  if (is_pausing_) return closing ? State::kEnd : State::kOpen;
  if (closing) changes_->report_position();
  if (!batch_) is_last_batch_ = changes_->next(bytes_max, batch_.emplace()).has_value();
  std::optional<http::BodyPiece> events =
      make_charged_text(exchange_.budget(), [this](TextWriter& out) { write_batch(out); });
  if (!events && !closing && ++pauses_ <= kMemoryPausesMax) {
    MR_COVERAGE("watch waits for memory");
    is_pausing_ = true;
    timer_.after(kMemoryPauseNs, if_alive(lifetime_, [this] {
                   is_pausing_ = false;
                   exchange_.resume();
                 }));
    return State::kOpen;
  }
  is_last_batch_ |= !events;
  batch_.reset();
  pauses_ = 0;
  if (events && !events->bytes.empty()) pieces.push_back(std::move(*events));
  if (is_last_batch_) pieces.push_back({SharedBytes::copy_of(kLaggingEvent), nullptr});
  return is_last_batch_ || closing ? State::kEnd : State::kOpen;
}

}  // namespace multiraft::rest
