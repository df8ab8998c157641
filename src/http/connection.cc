#include "http/connection.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/coverage.h"
#include "http/connection_set.h"
#include "http/hosts.h"
#include "http/parser.h"

namespace multiraft::http {
namespace {

constexpr const char* kNoMemoryForBodyText =
    "the server has no memory for more request bodies: retry in a moment, and send fewer large "
    "requests at once";

/// The buffer of an idle connection; large enough for most requests.
constexpr size_t kReadBytesFirst = 4 * limits::kKiB;
constexpr size_t kReadBytesMax = 2 * limits::kHttpHeaderBytesMax;
constexpr size_t kChunkReadBytes = 16 * limits::kKiB;
constexpr size_t kRequestIdBytesMax = 128;

/// Characters that are safe in headers, logs and URLs.
bool is_sane_request_id(std::string_view id) {
  constexpr std::string_view kOthers = "-_.:/+=@~";
  if (id.empty() || id.size() > kRequestIdBytesMax) return false;
  return std::all_of(id.begin(), id.end(), [&](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           kOthers.find(c) != std::string_view::npos;
  });
}

}  // namespace

void ReadBuffer::consume_after(size_t kept, size_t bytes) {
  char* const to = data_.get() + begin_ + kept;
  std::memmove(to, to + bytes, size() - kept - bytes);
  end_ -= bytes;
}

void ReadBuffer::reserve(size_t capacity) {
  if (capacity != capacity_) {
    capacity = std::max(capacity, size());
    auto data = std::make_unique_for_overwrite<char[]>(capacity);
    if (!empty()) std::memcpy(data.get(), data_.get() + begin_, size());
    data_ = std::move(data);
    capacity_ = capacity;
  } else if (begin_ > 0 && !empty()) {
    std::memmove(data_.get(), data_.get() + begin_, size());
  }
  end_ -= begin_;
  begin_ = 0;
}

Connection::Connection(ConnectionSet& set, std::unique_ptr<env::Stream> stream, ConnectionSlot slot,
                       bool probes_only)
    : set_(set),
      stream_(std::move(stream)),
      peer_(env::peer_of(*stream_)),
      is_admitted_(set.admits(*stream_)),
      slot_(std::move(slot)),
      probes_only_(probes_only),
      request_(set.budget()),
      answers_(set.limits().pipeline_max, set.limits().unsent_bytes_max),
      since_(set.now()) {
  set_.stats().connections_accepted.add();
}

Connection::~Connection() { MR_ASSERT(state_ == State::kDead); }

const std::shared_ptr<MemoryBudget>& Connection::budget() const { return set_.shared_budget(); }

void Connection::start() { read_more(); }

bool Connection::refuse_connection(bool has_new_head) {
  set_.stats().connections_refused.add();
  return refuse(ProtocolError::kTooManyConnections,
                "this node has too many connections; only probes and metrics are served",
                has_new_head);
}

void Connection::read_more() {
  if (state_ == State::kDead || reading_ || end_of_input_) return;
  const std::span<char> target = read_target();
  count_backlog();
  if (target.empty()) return;
  reading_ = true;
  stream_->read_some(target, [this](const Result<size_t>& result) { on_read(result); });
}

std::span<char> Connection::read_target() {
  if (state_ == State::kDiscard) {
    request_.body.clear();
    in_.consume(in_.size());
    in_.reserve(kReadBytesFirst);
    return in_.room();
  }
  if (awaits_departure()) {
    // The client's next request waits for the end of the answer.
    if (input_closed_) in_.consume(in_.size());
    // A read cannot be cancelled. If it were still pending when a buffered request is parsed, its
    // bytes would arrive in the wrong buffer.
    if (state_ != State::kHead || !in_.empty()) return {};
    in_.reserve(std::max(in_.capacity(), kReadBytesFirst));
    return in_.room();
  }
  // Do not read while an answer is awaited. Data then stays in the socket, which slows the client.
  if (input_closed_ || state_ == State::kComplete || !answers_.may_take_another()) {
    return {};
  }
  if (state_ == State::kBody) {
    const std::span<char> room = request_.body.room(request_.body_bytes);
    if (room.empty()) refuse(ProtocolError::kOverloaded, kNoMemoryForBodyText);
    return room;
  }
  if (state_ == State::kHead) {
    // The buffer adapts to the size of requests, so that an idle connection costs little.
    size_t capacity = std::max(in_.capacity(), kReadBytesFirst);
    if (in_.room().empty()) capacity = std::min(2 * capacity, kReadBytesMax);
    if (in_.empty() && last_read_bytes_ < capacity / 4) capacity = kReadBytesFirst;
    in_.reserve(capacity);
  }
  MR_ASSERT(!in_.room().empty());
  return in_.room();
}

void Connection::on_read(const Result<size_t>& result) {
  reading_ = false;
  if (!result) return die();
  if (*result == 0) return on_end_of_input();
  if (state_ == State::kDiscard) return read_more();
  if (input_closed_ && !awaits_departure()) return request_.body.clear();
  // The read may be older than a stream, so only the state tells where its bytes are.
  if (state_ == State::kBody) {
    request_.body.commit(*result);
  } else {
    in_.commit(*result);
    last_read_bytes_ = *result;
  }
  awaits_departure() ? read_more() : advance();
}

void Connection::on_end_of_input() {
  end_of_input_ = true;
  // A stream may be silent for long. Do not keep its resources for a client that has left.
  if (state_ == State::kDiscard || awaits_departure()) return die();
  advance();
}

void Connection::die_at_end_of_input() {
  dies_at_end_of_input_ = true;
  if (!advancing_) read_more();
}

void Connection::advance() {
  if (advancing_) return;
  advancing_ = true;
  while (step()) {
  }
  advancing_ = false;
  const bool has_unparsed_input =
      state_ == State::kHead && !in_.empty() && !answers_.may_take_another();
  flush();
  // The flush may have made room for those requests, and on_written() will parse them. A read that
  // began before that would put the rest of a body into the buffer for heads.
  if (has_unparsed_input && answers_.may_take_another()) return count_backlog();
  read_more();
}

/// Takes one step of processing. True if the buffered bytes may allow another one.
bool Connection::step() {
  if (input_closed_) return false;
  switch (state_) {
    case State::kHead:
      return step_head();
    case State::kBody:
      return step_body();
    case State::kChunks:
      return step_chunks();
    case State::kComplete:
      if (!answers_.may_dispatch(is_safe(request_.head.method))) return false;
      dispatch();
      return true;
    case State::kDiscard:
    case State::kDead:
      return false;
  }
  return false;
}

/// All buffered bytes were examined, and the request is not complete.
bool Connection::need_more(bool within_request) {
  if (!end_of_input_) return false;
  if (within_request) {
    refuse(ProtocolError::kMalformed, "the connection ended before the request was complete");
  }
  // The client will send nothing more, but it may still be waiting for answers.
  input_closed_ = true;
  return false;
}

bool Connection::step_head() {
  if (!answers_.may_take_another()) return false;
  // RFC 9112 2.2: some old clients send an empty line before a request.
  while (in_.view().substr(0, 2) == "\r\n") {
    in_.consume(2);
    request_.searched = 0;
    head_began_ = false;
  }
  request_.head_bytes = find_head_end(in_.view(), request_.searched);
  if (request_.head_bytes == 0) return head_incomplete();
  head_began_ = false;
  const std::string_view head = in_.view().substr(0, request_.head_bytes);
  if (request_.head_bytes > limits::kHttpHeaderBytesMax) {
    return refuse_large_head(head.find('\n') >= limits::kHttpHeaderBytesMax);
  }
  const HeadOutcome parsed = parse_head(head, request_.head);
  if (!parsed.ok) return refuse(parsed.error, parsed.detail);
  const bool is_admitted = is_admitted_ && admits_proxied_clients(set_.network(), request_.head);
  if (!is_admitted && !set_.is_public(request_.head)) {
    return refuse(ProtocolError::kOtherMachine,
                  "this node needs no credentials, so it serves only its own machine; secure it "
                  "with -security_dir, or on a trusted network start it with -insecure",
                  /*has_new_head=*/true);
  }
  if (!peer_.is_tls && set_.needs_tls(request_.head)) {
    return refuse(ProtocolError::kMalformed,
                  "this port needs TLS: use https:// instead of http://, and give the client the "
                  "cluster's CA certificate (multiraftctl: --cacert or --security-dir)");
  }
  if (probes_only_ && set_.handler().is_probe(request_.head)) {
    MR_COVERAGE("probe answered beyond the limit of connections");
    request_.head.keep_alive = false;
  } else if (probes_only_) {
    if (!replace_unknown_sender()) return refuse_connection(/*has_new_head=*/true);
  } else if (sender_place_ == nullptr) {
    auto place_taken = set_.handler().place_for_connection(request_.head, peer_);
    if (!place_taken) {
      set_.stats().connections_refused.add();
      return refuse(ProtocolError::kTooManyConnections, place_taken.status().message(),
                    /*has_new_head=*/true);
    }
    sender_place_ = std::move(*place_taken);
  }
  request_.body_bytes_max = set_.handler().body_bytes_max(request_.head);
  if (request_.head.chunked) return begin_chunks();
  return begin_body();
}

// Only a request shows who has opened a connection, so those that send none cannot be given a
// share when they are accepted. Instead they give way to senders that have room in their own share.
bool Connection::replace_unknown_sender() {
  auto place_taken = set_.handler().place_for_connection(request_.head, peer_);
  if (!place_taken || *place_taken == nullptr || !set_.close_unknown_sender()) return false;
  sender_place_ = std::move(*place_taken);
  probes_only_ = false;
  return true;
}

std::optional<env::MonotonicTime> Connection::unknown_and_idle_since() const {
  if (sender_place_ != nullptr || peer_.is_node || probes_only_) return std::nullopt;
  if (!answers_.empty() || writing_) return std::nullopt;
  return since_;
}

bool Connection::refuse_large_head(bool target) {
  return refuse(target ? ProtocolError::kTargetTooLong : ProtocolError::kHeadTooLarge,
                target ? "the request target is too long" : "the headers are too large");
}

bool Connection::head_incomplete() {
  const std::string_view head = in_.view();
  if (head.empty()) return need_more(false);
  if (head != "\r" && !may_begin_request(head)) {
    refuse(ProtocolError::kMalformed, "this is not an HTTP request");
  } else if (has_bare_line_feed(head)) {
    // The empty line may have arrived already; without this the request would end in a timeout.
    refuse(ProtocolError::kMalformed, "a line does not end in CRLF");
  } else if (head.size() >= limits::kHttpHeaderBytesMax) {
    return refuse_large_head(head.find('\n') == std::string_view::npos);
  } else if (!head_began_) {
    head_began_ = true;
    since_ = set_.now();
  }
  return input_closed_ ? false : need_more(true);
}

bool Connection::wants_body() {
  const RequestHead& head = request_.head;
  Handler& handler = set_.handler();
  if (head.expects_continue && !handler.wants_body(head)) return false;
  // A refusal closes the connection, which costs more than reading a small body.
  const bool is_small = !head.chunked && head.content_length.value_or(0) < kChargedBytesMin;
  return (is_small && !head.expects_continue) || handler.admits_sender(head, peer_);
}

bool Connection::refuse_unread_body() {
  MR_COVERAGE("request refused before its body");
  return refuse(ProtocolError::kMalformed,
                "the request would be refused whatever its body, so the body was not read");
}

bool Connection::charge_body() {
  auto share = set_.handler().share_for_body(request_.head, peer_);
  if (!share) return refuse(ProtocolError::kOverloaded, kNoMemoryForBodyText);
  request_.body.charge_to(std::move(*share));
  return true;
}

bool Connection::begin_body() {
  state_ = State::kBody;
  request_.body_bytes = 0;
  const uint64_t announced = request_.head.content_length.value_or(0);
  if (announced > request_.body_bytes_max) {
    return refuse(ProtocolError::kBodyTooLarge, "the body is too large");
  }
  request_.body_bytes = static_cast<size_t>(announced);
  const size_t arrived = in_.size() - request_.head_bytes;
  request_.body_is_inline = arrived >= request_.body_bytes;
  if (request_.body_is_inline) {
    state_ = State::kComplete;
    return true;
  }
  if (!wants_body()) return refuse_unread_body();
  if (!charge_body()) return false;
  if (arrived == 0) send_continue();
  if (!request_.body.append(in_.view().substr(request_.head_bytes))) {
    return refuse(ProtocolError::kOverloaded, kNoMemoryForBodyText);
  }
  in_.consume_after(request_.head_bytes, arrived);
  since_ = set_.now();
  window_bytes_ = request_.body.size();
  return need_more(true);
}

bool Connection::step_body() {
  if (request_.body.size() < request_.body_bytes) return need_more(true);
  state_ = State::kComplete;
  return true;
}

bool Connection::begin_chunks() {
  state_ = State::kChunks;
  request_.body_is_inline = false;
  request_.chunks = ChunkDecoder();
  if (!wants_body()) return refuse_unread_body();
  if (!charge_body()) return false;
  if (in_.size() == request_.head_bytes) send_continue();
  // The head must stay in the buffer until the request is handled, so the body uses the space after
  // it. If the buffer moves, the views are restored by parsing the head again.
  if (in_.room().size() < kChunkReadBytes) {
    in_.reserve(std::max(in_.capacity(), in_.size() + kChunkReadBytes));
    MR_ASSERT(parse_head(in_.view().substr(0, request_.head_bytes), request_.head).ok);
  }
  since_ = set_.now();
  window_bytes_ = 0;
  return true;
}

bool Connection::step_chunks() {
  const std::string_view bytes = in_.view().substr(request_.head_bytes);
  const ChunkDecoder::Step step =
      request_.chunks.feed(bytes, request_.body, request_.body_bytes_max);
  in_.consume_after(request_.head_bytes, step.used);
  switch (step.state) {
    case ChunkDecoder::State::kMore:
      return need_more(true);
    case ChunkDecoder::State::kDone:
      state_ = State::kComplete;
      return true;
    case ChunkDecoder::State::kMalformed:
      return refuse(ProtocolError::kMalformed, "the chunked body is malformed");
    case ChunkDecoder::State::kTooLarge:
      return refuse(ProtocolError::kBodyTooLarge, "the body is too large");
    case ChunkDecoder::State::kNoMemory:
      return refuse(ProtocolError::kOverloaded, kNoMemoryForBodyText);
  }
  return false;
}

void Connection::dispatch() {
  ExchangePtr exchange = enqueue(is_safe(request_.head.method));
  describe(*exchange);
  if (!request_.head.keep_alive) {
    input_closed_ = true;
    linger_ = true;  // Closing with unread data would reset the answer.
  }
  const std::string_view body = request_.body_is_inline
                                    ? in_.view().substr(request_.head_bytes, request_.body_bytes)
                                    : request_.body.view();
  set_.handler().handle(std::move(exchange), request_.head, body);
  in_.consume(request_.head_bytes + (request_.body_is_inline ? request_.body_bytes : 0));
  request_.body.clear();
  request_.searched = 0;
  since_ = set_.recent_now();
  state_ = State::kHead;
}

/// Answers without the handler and accepts no further requests.
bool Connection::refuse(ProtocolError error, std::string_view detail, bool has_new_head) {
  const bool with_head = has_new_head || state_ != State::kHead;
  if (error == ProtocolError::kTimeout) {
    set_.stats().timeouts.add();
  } else {
    set_.stats().protocol_errors.add();
  }
  input_closed_ = true;
  linger_ = true;
  if (!reading_) request_.body.clear();  // A pending read still writes into it.
  const ExchangePtr exchange = enqueue(true);
  if (with_head) {
    describe(*exchange);
  } else {
    set_.new_request_id(exchange->request_id);
  }
  set_.handler().refuse(*exchange, with_head ? &request_.head : nullptr, error, detail);
  exchange->finish();
  return false;
}

void Connection::send_continue() {
  if (!request_.head.expects_continue || !request_.head.http11) return;
  answers_.finish_interim(*enqueue(true));
}

ExchangePtr Connection::enqueue(bool safe) {
  ExchangePtr exchange = set_.exchanges().take();
  exchange->connection_ = this;
  exchange->started_ = set_.now();
  answers_.push(*exchange, safe);
  return exchange;
}

void Connection::describe(Exchange& exchange) const {
  exchange.method = request_.head.method;
  exchange.http11_ = request_.head.http11;
  exchange.target.assign(request_.head.target);
  exchange.host.assign(request_.head.host);
  if (is_sane_request_id(request_.head.request_id)) {
    exchange.request_id.assign(request_.head.request_id);
  } else {
    set_.new_request_id(exchange.request_id);
  }
}

void Connection::exchange_finished(Exchange& exchange) {
  answers_.finished(exchange);
  dies_at_end_of_input_ = false;
  answer_backlog_bytes_ += backlog_of(exchange.response);
  count_backlog();
  since_ = set_.now();
  set_.stats().record(exchange.route, exchange.response.status, since_ - exchange.started_);
  if (advancing_) return;
  // More requests of a bundle may finish in this turn, and their responses should share a write.
  if (answers_.in_flight() == 0 && !exchange.is_bundle_) {
    advance();
  } else {
    set_.flush_later(*this);
  }
}

size_t Connection::backlog_of(const Response& response) {
  return sizeof(Exchange) + response.headers.size() + response.text.size() +
         (response.charge ? 0 : response.value.size());
}

void Connection::count_backlog() {
  const size_t grown_bytes = in_.capacity() - std::min(in_.capacity(), kReadBytesFirst);
  const size_t bytes = state_ == State::kDead ? 0 : answer_backlog_bytes_ + grown_bytes;
  set_.change_backlog(*this, std::exchange(counted_backlog_bytes_, bytes), bytes);
}

std::optional<env::MonotonicTime> Connection::stalled_since() const {
  if (counted_backlog_bytes_ == 0) return std::nullopt;
  if (writing_) return write_began_;
  if (answers_.in_flight() > 0) return std::nullopt;
  return since_;
}

void Connection::drain() {
  if (answers_.is_streaming()) flush();
}

void Connection::stop() {
  drain();
  if (state_ == State::kHead && answers_.empty() && !writing_) die();
}

}  // namespace multiraft::http
