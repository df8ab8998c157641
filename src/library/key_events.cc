#include "library/key_events.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "library/calling_thread.h"
#include "library/key_calls.h"
#include "library/key_positions.h"

namespace multiraft {
namespace library {
namespace {

using EventKind = KeyEvent::Kind;

}  // namespace

ResumingStream::ResumingStream(Gate gate, KeySpan span, int64_t checkpoint_ns)
    : gate_(std::move(gate)), span_(std::move(span)), checkpoint_ns_(checkpoint_ns) {}

Status ResumingStream::open_at(const KeyWatchPosition& position) {
  MR_RETURN_IF_ERROR(check_position(gate_, span_, position));
  point_.advance(position);
  MR_RETURN_IF_ERROR(connect());
  report_connection();
  return Status::ok();
}

Status ResumingStream::open_feed(FeedSource feed, const KeyWatchPosition& position) {
  feed_ = std::move(feed);
  return open_at(position);
}

/// The watch is opened before the listing, because ranges keep the history in memory only for keys
/// that are being watched.
Status ResumingStream::open_with(std::unique_ptr<KeySnapshot> snapshot) {
  snapshot_ = std::move(snapshot);
  unlisted_ = span_;
  point_.advance(snapshot_->position());
  return connect();
}

Status ResumingStream::connect() {
  Result<KeyWatchPosition> opened =
      reader_.emplace(gate_).open(span_, point_.position(), checkpoint_ns_, feed_);
  if (!opened) {
    reader_.reset();
  } else if (point_.position().empty()) {
    point_.advance(std::move(*opened));
  }
  return opened.status();
}

Result<std::vector<KeyEvent>> ResumingStream::next(int64_t timeout_ms) {
  RetryTimer timer(timeout_ms);
  while (ready_.empty() && end_) {
    const Status step = snapshot_ ? list() : reader_ ? read(timer.left_ms()) : connect();
    if (!step && !is_temporary(step.code())) {
      end_ = step;
      break;
    }
    if (!snapshot_) report_connection();
    if (timer.left_ms() == 0) break;
    if (!step && ready_.empty()) timer.pause();
  }
  if (ready_.empty() && !end_) return end_;
  return std::exchange(ready_, {});
}

Status ResumingStream::list() {
  Result<KeyPage> page = snapshot_->scan(unlisted_);
  if (!page) return page.status();
  for (KeyValue& item : page->items) {
    ready_.push_back({EventKind::kPut, std::move(item.key), std::move(item.value), item.revision,
                      item.ttl_seconds});
  }
  if (page->rest) {
    unlisted_ = std::move(*page->rest);
    return Status::ok();
  }
  ready_.push_back(is_feed() ? KeyEvent{.kind = EventKind::kCheckpoint,
                                        .position = point_.position(),
                                        .time_ms = snapshot_->time_ms()}
                             : KeyEvent{EventKind::kSynced});
  snapshot_.reset();
  return Status::ok();
}

Status ResumingStream::read(int64_t timeout_ms) {
  StreamReader::Delivery delivery = reader_->next(timeout_ms, StreamReader::Wake::kForAnyEvent);
  for (KeyEvent& event : delivery.events) {
    if (!event.position.empty()) {
      take_position(std::move(event));
      continue;
    }
    const size_t bytes = event.key.size() + event.value.size() + event.end.size();
    if (!point_.hold(std::move(event), bytes)) {
      delivery.end = {StatusCode::kNotFound, client_core::kTooManyHeldChanges};
      break;
    }
  }
  if (!delivery.end) {
    reader_.reset();
    point_.rewind();
  }
  return delivery.end;
}

void ResumingStream::take_position(KeyEvent event) {
  const bool has_moved = point_.position() != event.position;
  std::vector<KeyEvent> released = point_.advance(event.position);
  std::ranges::move(released, std::back_inserter(ready_));
  const bool reports_progress = !is_feed() || (feed_ && feed_->reports_progress);
  if (event.kind != EventKind::kProgress || (reports_progress && has_moved)) {
    ready_.push_back(std::move(event));
  }
}

void ResumingStream::report_connection() {
  const std::optional<bool> before = std::exchange(reported_connected_, reader_.has_value());
  if (is_feed() || before == reported_connected_) return;
  ready_.push_back({reader_ ? EventKind::kConnected : EventKind::kDisconnected});
  if (!before) ready_.push_back({.kind = EventKind::kProgress, .position = point_.position()});
}

}  // namespace library

Result<std::unique_ptr<KeyEventStream>> Keyspace::watch_events(
    const KeySpan& span, const KeyWatchOptions& options) const {
  if (!gate_) return library::no_keyspace();
  MR_RETURN_IF_ERROR(library::check_span(span));
  auto stream = std::make_unique<library::ResumingStream>(gate_, span, /*checkpoint_ns=*/0);
  if (!options.initial) {
    MR_RETURN_IF_ERROR(stream->open_at(options.position));
  } else if (!options.position.empty()) {
    return library::invalid("a watch can have a position or an initial listing, but not both");
  } else {
    auto listing = snapshot(span);
    if (!listing) return listing.status();
    MR_RETURN_IF_ERROR(stream->open_with(std::move(*listing)));
  }
  return std::unique_ptr<KeyEventStream>(std::move(stream));
}

}  // namespace multiraft
