// The sending half of Connection.

#include <charconv>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/reuse.h"
#include "http/connection.h"
#include "http/connection_set.h"

namespace multiraft::http {
namespace {

/// Copying a value of up to this size is cheaper than sending it as a separate part.
constexpr size_t kCopiedValueBytesMax = 2 * limits::kKiB;
constexpr size_t kKeptBatchBytesMax = 64 * limits::kKiB;

/// How much a stream produces at once, and so the memory for a client that does not read.
constexpr size_t kStreamBytesAtOnce = 64 * limits::kKiB;

/// What a socket keeps unsent.
constexpr size_t kBufferedBytesMax = limits::kMiB;

bool has_no_body(uint16_t status) { return status == 204 || status == 304; }

void append_number(std::string& out, uint64_t number) {
  char digits[20];
  out.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr);
}

}  // namespace

void Connection::flush() {
  if (state_ == State::kDead || writing_) return;
  gather();
  if (state_ == State::kDead) return;
  if (batch_.parts.empty()) {
    finish_if_spent();
  } else {
    write_batch();
  }
}

void Connection::resume() { set_.flush_later(*this); }

bool Connection::is_closing() const { return set_.draining() || set_.stopping(); }

void Connection::gather() {
  while (!answers_.empty() && answers_.first()->finished_) {
    Exchange& exchange = *answers_.first();
    if (exchange.head_sent_) {
      if (!continue_stream(exchange)) return;
      since_ = set_.recent_now();  // The connection is idle only from the end of the stream.
      const bool ends_connection = !exchange.http11_;
      if (answers_.has_one() && is_closing()) input_closed_ = linger_ = true;
      answers_.pop();
      while (ends_connection && !answers_.empty()) answers_.pop();
      continue;
    }
    const bool newest = answers_.has_one() && !exchange.interim_;
    if (newest && !input_closed_ && is_closing()) input_closed_ = linger_ = true;
    if (!exchange.interim_) {
      batch_.bytes += exchange.response.body_bytes();
      batch_.backlog_bytes += backlog_of(exchange.response);
    }
    const bool streams = exchange.response.stream && exchange.method != Method::kHead;
    // Without chunks only the end of the connection can mark the end of the body.
    const bool ends_connection = streams && !exchange.http11_;
    if (ends_connection) input_closed_ = linger_ = true;
    render(exchange, ends_connection || (newest && input_closed_));
    if (streams) {
      exchange.head_sent_ = true;
    } else {
      answers_.pop();
    }
  }
}

/// Takes available data from the body's stream. True when the body is complete.
bool Connection::continue_stream(Exchange& exchange) {
  std::vector<BodyPiece> pieces;
  const BodyStream::State state =
      exchange.response.stream->next(kStreamBytesAtOnce, is_closing(), pieces);
  if (state == BodyStream::State::kBroken) {
    MR_COVERAGE("streamed body broken off");
    die();
    return false;
  }
  size_t bytes = 0;
  for (const BodyPiece& piece : pieces) bytes += piece.bytes.size();
  if (bytes > 0) {
    if (exchange.http11_) {
      char size[20];
      const auto end = std::to_chars(size, size + sizeof size, bytes, 16).ptr;
      append_text({size, static_cast<size_t>(end - size)});
      append_text("\r\n");
    }
    for (BodyPiece& piece : pieces) append_piece(std::move(piece));
    if (exchange.http11_) append_text("\r\n");
  }
  if (state == BodyStream::State::kOpen) return false;
  if (exchange.http11_) append_text("0\r\n\r\n");
  return true;
}

void Connection::render(Exchange& exchange, bool last) {
  if (exchange.interim_) return append_text("HTTP/1.1 100 Continue\r\n\r\n");
  render_head(exchange, last);
  Response& response = exchange.response;
  if (exchange.method == Method::kHead || has_no_body(response.status)) return;
  append_text(response.text);
  append_piece({std::move(response.value), std::move(response.charge)});
  append_text(response.tail);
}

void Connection::render_head(const Exchange& exchange, bool last) {
  const Response& response = exchange.response;
  std::string& out = batch_.text;
  const size_t begin = out.size();
  out.append("HTTP/1.1 ");
  append_number(out, response.status);
  out.append(" ").append(reason_phrase(response.status)).append("\r\n");
  out.append(set_.date_line());
  if (!has_no_body(response.status)) {
    if (!response.stream) {
      out.append("Content-Length: ");
      append_number(out, response.body_bytes());
      out.append("\r\n");
    } else if (exchange.http11_) {
      out.append("Transfer-Encoding: chunked\r\n");
    }
    if (!response.content_type.empty()) {
      out.append("Content-Type: ").append(response.content_type).append("\r\n");
    }
  }
  if (last) {
    out.append("Connection: close\r\n");
  } else if (!exchange.http11_) {
    out.append("Connection: keep-alive\r\n");
  }
  out.append("X-Request-Id: ").append(exchange.request_id).append("\r\n");
  out.append(set_.common_headers()).append(response.headers).append("\r\n");
  // The view may point into the batch's own text, which append_text() could not copy.
  if (!batch_.parts.empty() && batch_.parts.back().value.empty()) {
    batch_.parts.back().size += out.size() - begin;
  } else {
    batch_.parts.push_back({begin, out.size() - begin, {}, {}});
  }
}

void Connection::append_text(std::string_view text) {
  if (text.empty()) return;
  if (batch_.parts.empty() || !batch_.parts.back().value.empty()) {
    batch_.parts.push_back({batch_.text.size(), 0, {}, {}});
  }
  batch_.text.append(text);
  batch_.parts.back().size += text.size();
}

void Connection::append_piece(BodyPiece piece) {
  if (piece.bytes.size() <= kCopiedValueBytesMax) return append_text(piece.bytes);
  batch_.parts.push_back({0, 0, std::move(piece.bytes), std::move(piece.charge)});
}

bool Connection::is_sending_events() const {
  return !answers_.empty() && answers_.first()->head_sent_ &&
         answers_.first()->response.content_type.starts_with("text/event-stream");
}

void Connection::write_batch() {
  // Take views only now, when the text does not move any more.
  parts_.clear();
  size_t bytes = 0;
  for (const Part& part : batch_.parts) {
    parts_.push_back(part.value.empty()
                         ? std::string_view(batch_.text).substr(part.offset, part.size)
                         : part.value.view());
    bytes += parts_.back().size();
  }
  const Limits& limits = set_.limits();
  const auto seconds = static_cast<int64_t>(bytes / limits.write_bytes_per_second_min);
  write_began_ = set_.recent_now();
  write_deadline_ = write_began_ + (limits.write_grace_ns + seconds * env::kSecond);
  if (is_sending_events()) {
    // The kernel accepts more only after the client has read much of what was written earlier.
    const auto ns_for = [&](size_t size) {
      return static_cast<int64_t>(size) * env::kSecond /
             static_cast<int64_t>(limits.write_bytes_per_second_min);
    };
    const int64_t earlier_ns =
        std::min(std::max(events_read_at_, write_began_) - write_began_, ns_for(kBufferedBytesMax));
    write_deadline_ = write_deadline_ + earlier_ns;
    events_read_at_ = write_began_ + (earlier_ns + ns_for(bytes));
  }
  writing_ = true;
  stream_->write(parts_, [this](const Status& status) { on_written(status); });
}

void Connection::on_written(const Status& status) {
  writing_ = false;
  answers_.written(std::exchange(batch_.bytes, 0));
  answer_backlog_bytes_ -= std::exchange(batch_.backlog_bytes, 0);
  count_backlog();
  batch_.parts.clear();
  clear_for_reuse(batch_.text, kKeptBatchBytesMax);
  if (!status) return die();
  advance();
}

void Connection::finish_if_spent() {
  if (!input_closed_ || !answers_.empty() || state_ == State::kDiscard) return;
  if (linger_ && !end_of_input_) {
    begin_discard();
  } else {
    die();
  }
}

/// Closing a socket with unread data resets the connection, and the client may lose the answer. So
/// first end the answer, then read whatever the client still sends.
void Connection::begin_discard() {
  state_ = State::kDiscard;
  since_ = set_.now();
  stream_->shutdown_write();
  read_more();
}

void Connection::die() {
  if (state_ == State::kDead) return;
  state_ = State::kDead;
  if (due_timer_ != 0) set_.executor().cancel(std::exchange(due_timer_, 0));
  stream_->close();
  count_backlog();
  // The kernel may still use the memory of the batch until the connection is destroyed.
  while (!answers_.empty()) answers_.pop();
  set_.stats().connections_closed.add();
  set_.retire(*this);
}

}  // namespace multiraft::http
