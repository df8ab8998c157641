#include "http/bundle.h"

#include <charconv>
#include <utility>

#include "base/assert.h"
#include "http/connection.h"
#include "http/connection_set.h"
#include "http/parser.h"

namespace multiraft::http {
namespace {

bool names_sender(const RequestHead& head) {
  return !head.host.empty() || !head.authorization.empty() || !head.origin.empty() ||
         !head.sec_fetch_site.empty() || !head.cluster.empty() || !head.on_behalf_of.empty() ||
         !head.forwarded_for.empty();
}

void inherit(const RequestHead& outer, RequestHead& head) {
  head.host = outer.host;
  head.authorization = outer.authorization;
  head.origin = outer.origin;
  head.sec_fetch_site = outer.sec_fetch_site;
  head.cluster = outer.cluster;
  head.on_behalf_of = outer.on_behalf_of;
  head.forwarded_for = outer.forwarded_for;
  if (!head.timeout) head.timeout = outer.timeout;
  if (!head.leader_wait) head.leader_wait = outer.leader_wait;
}

/// Removes the first request from `rest`. Returns what is wrong with it, or nothing.
std::string_view take_request(std::string_view& rest, BundledRequest& request) {
  size_t searched = 0;
  const size_t head_bytes = find_head_end(rest, searched);
  if (head_bytes == 0) return "its headers do not end with an empty line; lines end with CRLF";
  if (head_bytes > limits::kHttpHeaderBytesMax) return "its headers are too large";
  RequestHead& head = request.head;
  const HeadOutcome parsed = parse_head(rest.substr(0, head_bytes), head, /*needs_host=*/false);
  if (!parsed.ok) return parsed.detail;
  if (head.chunked || head.expects_continue) return "it cannot have Transfer-Encoding or Expect";
  if (names_sender(head)) {
    return "send Host, Authorization, Origin and Multiraft-Cluster only with the bundle itself";
  }
  rest.remove_prefix(head_bytes);
  if (head.content_length.value_or(0) > rest.size()) {
    return "its body is shorter than its Content-Length";
  }
  request.body = rest.substr(0, static_cast<size_t>(head.content_length.value_or(0)));
  rest.remove_prefix(request.body.size());
  return {};
}

void append_decimal(std::string& out, size_t number, std::string_view suffix) {
  char digits[20];
  out.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr).append(suffix);
}

}  // namespace

std::string parse_bundle(const RequestHead& outer, std::string_view body,
                         std::vector<BundledRequest>& requests) {
  requests.clear();
  do {
    if (requests.size() == kBundleRequestsMax) {
      return "a bundle may have at most " + std::to_string(kBundleRequestsMax) +
             " requests: send the others in another one";
    }
    const std::string_view wrong = take_request(body, requests.emplace_back());
    if (!wrong.empty()) {
      return "request " + std::to_string(requests.size() - 1) +
             " of the bundle is malformed, so none was executed: " + std::string(wrong);
    }
    inherit(outer, requests.back().head);
  } while (!body.empty());
  return {};
}

bool Bundle::start(Exchange& outer, std::span<const BundledRequest> requests) {
  MR_ASSERT(!requests.empty());
  MR_ASSERT(!outer.is_bundled());
  auto charge = std::make_shared<MemoryCharge>(outer.budget());
  if (!charge->resize(requests.size() * kBundledRequestChargeBytes)) return false;
  auto owned = std::make_unique<Bundle>(outer, std::move(charge));
  Bundle& bundle = *owned;
  outer.response.stream = std::move(owned);
  outer.response.content_type = kBundleType;
  outer.response.headers.append("Cache-Control: no-transform\r\nX-Accel-Buffering: no\r\n");
  outer.is_bundle_ = true;
  outer.due_ = kNeverDue;  // Each request has inherited that limit, and reports its own outcome.
  outer.abandon_when_client_closes();
  bundle.exchanges_.reserve(requests.size());
  bundle.finished_.reserve(requests.size());
  for (const BundledRequest& request : requests) bundle.run(request);
  return true;
}

Bundle::Bundle(Exchange& outer, std::shared_ptr<MemoryCharge> charge)
    : outer_(outer),
      connection_(*outer.connection_),
      executor_(connection_.set().executor()),
      charge_(std::move(charge)) {}

Bundle::~Bundle() {
  if (timer_ != 0) executor_.cancel(timer_);
  // Abandoning one request may finish another, so all of them are detached first.
  for (const ExchangePtr& exchange : exchanges_) {
    if (exchange) exchange->connection_ = nullptr;
  }
  for (const ExchangePtr& exchange : exchanges_) {
    if (exchange && !exchange->finished_ && exchange->state) exchange->state->on_abandoned();
  }
}

void Bundle::run(const BundledRequest& request) {
  ExchangePtr exchange = connection_.set().exchanges().take();
  exchange->connection_ = &connection_;
  exchange->bundle_ = this;
  exchange->number_ = exchanges_.size();
  exchange->started_ = outer_.started_;
  exchange->method = request.head.method;
  exchange->safe_ = is_safe(request.head.method);
  exchange->target.assign(request.head.target);
  exchange->host.assign(request.head.host);
  append_decimal(exchange->request_id.assign(outer_.request_id).append("."), exchange->number_, {});
  exchanges_.push_back(ExchangePtr(&*exchange));
  connection_.set().handler().handle(std::move(exchange), request.head, request.body);
}

void Bundle::finished(Exchange& exchange) {
  MR_ASSERT_MSG(!exchange.response.stream, "the handler must refuse streams in a bundle");
  ConnectionSet& set = connection_.set();
  if (exchange.method == Method::kGet && exchange.response.body_bytes() > kBundledReadBytesMax) {
    exchange.response.clear();
    set.handler().refuse(exchange, nullptr, ProtocolError::kBodyTooLarge,
                         "the response is too large for a bundle: send this request on its own");
  }
  set.stats().record(exchange.route, exchange.response.status, set.now() - exchange.started_);
  finished_.push_back(exchange.number_);
  // The head waits for the first response, so that it needs no write of its own.
  outer_.finished_ ? outer_.resume() : outer_.finish();
}

BodyStream::State Bundle::next(size_t bytes_max, bool, std::vector<BodyPiece>& pieces) {
  charge_->shrink_to((exchanges_.size() - taken_) * kBundledRequestChargeBytes);
  std::string& text = connection_.set().scratch_text();
  size_t bytes = 0;
  const auto end_piece = [&] {
    if (text.empty()) return;
    bytes += text.size();
    pieces.push_back({SharedBytes::copy_of(text), charge_});
    text.clear();
  };
  while (taken_ < finished_.size() && bytes + text.size() < bytes_max) {
    const ExchangePtr exchange = std::move(exchanges_[finished_[taken_++]]);
    exchange->connection_ = nullptr;
    Response& response = exchange->response;
    if (response.status >= 400) response.add_header("X-Request-Id", exchange->request_id);
    if (!response.content_type.empty()) {
      response.headers.append("Content-Type: ").append(response.content_type).append("\r\n");
    }
    const bool has_body = exchange->method != Method::kHead;
    append_decimal(text, exchange->number_, " ");
    append_decimal(text, response.status, " ");
    append_decimal(text, response.headers.size(), " ");
    append_decimal(text, has_body ? response.body_bytes() : 0, "\r\n");
    text.append(response.headers);
    if (!has_body) continue;
    text.append(response.text);
    if (response.value.size() < kChargedBytesMin) {
      text.append(response.value.view());
    } else {
      end_piece();
      bytes += response.value.size();
      pieces.push_back({std::move(response.value), std::move(response.charge)});
    }
    text.append(response.tail);
  }
  end_piece();
  return taken_ == exchanges_.size() ? State::kEnd : State::kOpen;
}

void Bundle::time_out_at(env::MonotonicTime time) {
  if (time >= timer_at_) return;
  if (timer_ != 0) executor_.cancel(timer_);
  timer_at_ = time;
  timer_ = executor_.run_at(time, [this] {
    timer_ = 0;
    timer_at_ = kNeverDue;
    time_out_late_requests();
  });
}

void Bundle::time_out_late_requests() {
  const env::MonotonicTime now = connection_.set().now();
  for (ExchangePtr& exchange : exchanges_) {
    if (!exchange || exchange->finished_) continue;
    if (exchange->due_ > now) {
      time_out_at(exchange->due_);
      continue;
    }
    const ExchangePtr late = std::move(exchange);
    exchange = connection_.substitute_for(*late);
    late->connection_ = nullptr;
    if (late->state) late->state->on_abandoned();
    exchange->finish();
  }
}

}  // namespace multiraft::http
