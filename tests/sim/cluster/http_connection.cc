#include "http_connection.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "api/text.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

/// For the way of a request to the server, and of its response back.
constexpr int64_t kHttpTravelNs = env::kMillisecond;
constexpr size_t kHttpReadBytes = 4 * limits::kKiB;

}  // namespace

HttpConnection::HttpConnection(Machines& machines, env::SimExecutor& executor, std::string host,
                               uint64_t node, HttpManners manners, uint64_t seed)
    : machines_(machines),
      executor_(executor),
      host_(std::move(host)),
      node_(node),
      manners_(manners),
      random_(seed),
      opened_at_(machines.now()),
      buffer_(kHttpReadBytes, '\0'),
      last_request_at_(opened_at_) {
  machines.api_network().attach(host_)->connect(
      executor, {SimNode::host_name(NodeId(node)), kApiPort}, env::kSecond,
      [this](Result<std::unique_ptr<env::Stream>> stream) { connected(std::move(stream)); });
}

void HttpConnection::connected(Result<std::unique_ptr<env::Stream>> stream) {
  if (has_ended()) return;
  if (!stream) return end();
  stream_ = std::move(*stream);
  read();
  write_after(0);
}

bool HttpConnection::has_stream() const {
  return std::ranges::any_of(pending_, [](const Pending& each) { return each.call.stream_ns > 0; });
}

// -- Requests.

void HttpConnection::send(HttpCall call) {
  MR_ASSERT(takes_calls());
  if (!pending_.empty()) MR_COVERAGE("sim: request is pipelined");
  Pending& pending = pending_.emplace_back(Pending{std::move(call)});
  pending.id = host_ + "-" + std::to_string(++calls_);
  append_request(pending);
  if (machines_.traces()) {
    machines_.say(node_, pending.id + " asks " + pending.call.method + " " + pending.call.target);
  }
  write_after(0);
}

void HttpConnection::append_request(Pending& pending) {
  const HttpCall& call = pending.call;
  pending.begin = out_.size();
  out_ += call.method + " " + call.target +
          " HTTP/1.1\r\nHost: " + SimNode::host_name(NodeId(node_)) +
          "\r\nX-Request-Id: " + pending.id + "\r\n" + call.headers;
  if (call.timeout_ms) out_ += "Multiraft-Timeout: " + std::to_string(*call.timeout_ms) + "\r\n";
  if (random_.chance(manners_.mishaps)) {
    out_ += "Connection: close\r\n";
    state_ = State::kTakesNoMore;
  }
  const bool has_body = !call.body.empty();
  const bool is_chunked = has_body && random_.chance(manners_.framing / 3);
  if (has_body && random_.chance(manners_.framing)) {
    pending.hold = random_.chance(0.4) ? Hold::kContinue : Hold::kEarlierResponses;
  }
  if (pending.hold == Hold::kContinue) out_ += "Expect: 100-continue\r\n";
  if (is_chunked) {
    out_ += "Transfer-Encoding: chunked\r\n";
  } else if (has_body) {
    out_ += "Content-Length: " + std::to_string(call.body.size()) + "\r\n";
  }
  out_ += "\r\n";
  pending.held_from = out_.size();
  if (is_chunked) {
    append_chunks(call.body);
  } else {
    out_ += call.body;
  }
  pending.end = out_.size();
  if (pending.hold == Hold::kEarlierResponses) {
    pending.held_from = random_.between(pending.held_from, pending.end - 1);
  }
}

void HttpConnection::append_chunks(std::string_view body) {
  while (!body.empty()) {
    const auto bytes = static_cast<size_t>(random_.between(1, body.size()));
    char size[24];
    std::snprintf(size, sizeof size, "%zx\r\n", bytes);
    out_.append(size).append(body.substr(0, bytes)).append("\r\n");
    body.remove_prefix(bytes);
  }
  out_ += "0\r\n\r\n";
}

size_t HttpConnection::sendable_end() const {
  for (const Pending& each : pending_) {
    const bool is_first = &each == &pending_.front();
    if (each.hold == Hold::kContinue) return each.held_from;
    // Its first part is sent alone even if nothing precedes it.
    if (each.hold == Hold::kEarlierResponses && (!is_first || written_ < each.held_from)) {
      return each.held_from;
    }
  }
  return out_.size();
}

void HttpConnection::write_after(int64_t ns) {
  if (!stream_ || std::exchange(is_writing_, true)) return;
  executor_.schedule(std::max(machines_.now() + ns, writes_from_), [this] { write(); });
}

void HttpConnection::write() {
  if (has_ended()) return;
  size_t bytes = sendable_end() - written_;
  is_writing_ = bytes > 0;
  if (bytes == 0) return;
  if (random_.chance(manners_.splits)) bytes = random_.between(1, bytes);
  packet_ = out_.substr(written_, bytes);
  for (Pending& each : pending_) {
    if (each.end <= written_ || each.begin >= written_ + bytes) continue;
    if (each.begin >= written_) each.began = machines_.now();
    each.last_sent = machines_.now();
  }
  written_ += bytes;
  const std::string_view part = packet_;
  stream_->write({&part, 1}, [this](const Status& status) {
    if (!status || has_ended()) return;  // Responses may still be waiting for the reader.
    is_writing_ = false;
    if (random_.chance(manners_.mishaps)) misbehave();
    // A write takes about half a millisecond, so the next packet arrives at any step of it.
    write_after(random_.chance(manners_.splits) ? draw_ns(random_, 0, env::kMillisecond) : 0);
  });
}

// -- Mishaps.

void HttpConnection::misbehave() {
  switch (random_.below(6)) {
    case 0:
      executor_.schedule(machines_.now() + draw_ns(random_, 0, env::kMillisecond),
                         [this] { close(); });
      return;
    case 1:
      is_disturbed_ = true;
      return machines_.api_network().break_connections(host_, SimNode::host_name(NodeId(node_)));
    case 2:
      // The server notices the end of a stream's client only through TCP, which is not simulated.
      if (has_stream()) return close();
      MR_COVERAGE("sim: client vanishes without closing its connection");
      return end();
    case 3:
      MR_COVERAGE("sim: client stops reading");
      return stall(reads_from_);
    case 4:
      return stall(writes_from_);
    default:
      if (written_ < out_.size()) return;
      MR_COVERAGE("sim: client closes its side and waits for the responses");
      state_ = State::kTakesNoMore;
      return stream_->shutdown_write();
  }
}

void HttpConnection::stall(env::MonotonicTime& until) {
  is_disturbed_ = true;
  const int64_t ns = draw_ns(random_, 0, 2 * machines_.settings().http_timeout_ns());
  // The next read may already be scheduled for the end of an earlier, longer stall.
  until = std::max(until, machines_.now() + ns);
}

void HttpConnection::close() {
  if (stream_) stream_->close();
  end();
}

// -- Responses.

void HttpConnection::read() {
  if (has_ended()) return;
  if (machines_.now() < reads_from_) return executor_.schedule(reads_from_, [this] { read(); });
  stream_->read_some(buffer_, [this](const Result<size_t>& result) { on_read(result); });
}

void HttpConnection::on_read(const Result<size_t>& result) {
  if (has_ended()) return;
  if (!result || *result == 0) {
    if (!may_be_dropped()) violate("DROPPED", "its connection is closed without a response");
    return close();
  }
  in_.append(buffer_, 0, *result);
  while (!has_ended() && !in_.empty() && parse()) {
  }
  read();
}

/// The parser does not say where a response ends, so it gets no bytes that could lie beyond that.
bool HttpConnection::parse() {
  if (pending_.empty() || pending_.front().begin >= written_) {
    machines_.violate("WRONG: " + host_ + " gets a response without a request: " + in_);
    return false;
  }
  const bool has_head = parser_.has_value();
  uint64_t bytes = 0;
  if (has_head && api::parse_number(response_.field("Content-Length"), bytes)) {
    bytes = std::min<uint64_t>(bytes - response_.body.size(), in_.size());
  } else {
    const std::string_view delimiter = has_head ? "\n" : "\r\n\r\n";
    const size_t found = in_.find(delimiter);
    if (found == std::string::npos) return false;
    bytes = found + delimiter.size();
  }
  const std::string piece = in_.substr(0, bytes);
  in_.erase(0, bytes);
  if (!has_head && piece.starts_with("HTTP/1.1 100 ")) {
    if (std::exchange(pending_.front().hold, Hold::kNothing) != Hold::kContinue) {
      violate("WRONG", "it gets 100 Continue, which it does not expect");
    }
    write_after(0);
    return true;
  }
  if (!has_head) {
    parser_.emplace(false, client::ResponseParser::Events{
                               [this](client::Response head) { response_ = std::move(head); },
                               [this](std::string_view body) { response_.body += body; }});
  }
  if (const Status status = parser_->feed(piece); !status) {
    violate("WRONG", status.to_string());
    return false;
  }
  if (!has_head) judge_head();
  if (parser_->is_complete()) complete();
  return true;
}

void HttpConnection::judge_head() {
  const Pending& first = pending_.front();
  if (response_.status == 408) {
    MR_COVERAGE("sim: request arrives too slowly");
    const env::MonotonicTime sent = written_ < first.end ? machines_.now() : first.last_sent;
    const int64_t took_ns = (sent - first.began + kHttpTravelNs) * machines_.fastest_clock() / 1000;
    if (!was_ever_delayed() && took_ns < machines_.settings().http_timeout_ns()) {
      violate("WRONG", "it gets 408, although it was sent in time");
    }
    return;  // The server may not have seen its id.
  }
  // The server refuses a client without TLS before it looks at the id.
  if (identity() != kPlainIdentity && response_.field("X-Request-Id") != first.id) {
    violate("WRONG", "it gets the response " + std::to_string(response_.status) + " to request " +
                         std::string(response_.field("X-Request-Id")));
  }
  judge_wait();
  if (first.call.stream_ns == 0) return;
  executor_.schedule(machines_.now() + first.call.stream_ns, [this, id = first.id] {
    if (!pending_.empty() && pending_.front().id == id) close();
  });
}

void HttpConnection::complete() {
  if (response_.status == 400 && identity() != kPlainIdentity) {
    violate("WRONG", "it is taken for malformed: " + response_.body);
  }
  if (response_.field("Transfer-Encoding") == "chunked" && pending_.size() > 1) {
    MR_COVERAGE("sim: a stream ends before a pipelined request");
  }
  if (machines_.traces()) {
    machines_.say(node_, pending_.front().id + " gets " + std::to_string(response_.status) + " " +
                             response_.body.substr(0, response_.status < 300 ? 0 : 300));
  }
  const bool is_last = response_.field("Connection") == "close";
  parser_.reset();
  last_response_at_ = machines_.now();
  last_request_at_ = pending_.front().last_sent;
  report(pending_.front(), {std::move(response_), true, pending_.front().began});
  pending_.pop_front();
  if (!is_last) return write_after(0);
  // RFC 9112 9.6: the server must not execute any later request.
  for (Pending& each : pending_) report(each, {});
  pending_.clear();
  close();
}

void HttpConnection::end() {
  state_ = State::kEnded;
  for (Pending& each : pending_) report(each, {std::nullopt, each.end <= written_, each.began});
  pending_.clear();
}

void HttpConnection::report(Pending& pending, HttpResult result) {
  if (!pending.call.done) return;
  executor_.post([done = std::move(pending.call.done), result = std::move(result)]() mutable {
    done(result);
  });
}

// -- Judgements.

env::MonotonicTime HttpConnection::delayed_until() const {
  if (machines_.frozen(node_)) return machines_.now();
  return std::max(reads_from_, machines_.disturbed_at(node_));
}

bool HttpConnection::was_ever_delayed() const {
  return is_disturbed_ || delayed_until() >= opened_at_;
}

bool HttpConnection::may_be_dropped() const {
  // A stream that fails closes its connection, because its status is sent already.
  if (pending_.empty() || was_ever_delayed() || has_stream()) return true;
  // The server may have closed an idle connection while the request was on its way.
  const Pending& first = pending_.front();
  const int64_t idle_ns = (machines_.now() - last_request_at_) * machines_.fastest_clock() / 1000;
  return idle_ns >= machines_.settings().http_idle_ns() &&
         (first.begin >= written_ || machines_.now() - first.began <= kHttpTravelNs);
}

void HttpConnection::check_deadline() {
  if (pending_.empty()) return;
  const bool is_streaming = parser_ && pending_.front().call.stream_ns > 0;
  if (!is_streaming) judge_wait();
}

void HttpConnection::judge_wait() {
  const Pending& first = pending_.front();
  const bool awaits_continue = first.hold == Hold::kContinue && written_ == first.held_from;
  if (written_ < first.end && !awaits_continue) return;
  // Without a limit, the last attempt may begin when the router's patience ends.
  int64_t limit_ns = keyspace::Retry::kPatienceNs + keyspace::kRemoteTimeoutNs;
  if (first.call.timeout_ms) limit_ns = *first.call.timeout_ms * env::kMillisecond;
  if (awaits_continue) limit_ns = 0;
  const int64_t waited_ns =
      machines_.now() - std::max({first.last_sent, last_response_at_, delayed_until()});
  if (waited_ns <= limit_ns * 1000 / machines_.slowest_clock() + kHttpTravelNs) return;
  violate("UNANSWERED", "it has waited for " + std::to_string(waited_ns / env::kMicrosecond) +
                            " us, and its limit is " +
                            std::to_string(limit_ns / env::kMillisecond) + " ms");
}

void HttpConnection::violate(const std::string& kind, const std::string& what) {
  const Pending& first = pending_.front();
  machines_.violate(kind + ": request " + first.id + " to node " + std::to_string(node_) + ", " +
                    first.call.method + " " + first.call.target + ": " + what);
}

}  // namespace multiraft::sim
