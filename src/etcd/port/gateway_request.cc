#include "etcd/port/gateway_request.h"

#include <algorithm>

#include "base/limits.h"
#include "http/parser.h"

namespace multiraft::etcd {

GatewayRequest::State GatewayRequest::read(std::string& input) {
  if (state_ == State::kHead) read_head(input);
  if (state_ == State::kBody) read_body(input);
  return state_;
}

void GatewayRequest::read_head(std::string& input) {
  if (searched_ == 0) input.erase(0, input.find_first_not_of("\r\n"));
  if (input.empty()) return;
  const size_t size = http::find_head_end(input, searched_);
  if ((size == 0 ? input.size() : size) > limits::kHttpHeaderBytesMax) {
    return refuse(431, "the request headers are larger than 16 KiB");
  }
  if (size == 0) {
    if (http::may_begin_request(input) && !http::has_bare_line_feed(input)) return;
    return refuse(400, "this is neither HTTP/1.1 nor gRPC; a store without client_ca has no TLS");
  }
  const std::string_view bytes = std::string_view(input).substr(0, size);
  http::RequestHead head;
  const http::HeadOutcome outcome = http::parse_head(bytes, head);
  if (!outcome.ok) return refuse(400, outcome.detail);
  if (head.content_length.value_or(0) > body_bytes_max_) return refuse_size();
  method = head.method;
  if (!http::admits_proxied_clients(hosts_.network(), head)) {
    return refuse(
        401,
        "a proxy has sent this request for another machine, but this node needs no "
        "credentials, so it serves only its own machine; secure it with -security_dir, or "
        "on a trusted network start it with -insecure");
  }
  if (!hosts_.allows(head, is_tls_)) {
    return refuse(421,
                  "unknown host: use an IP address, or add the name in the Host header to "
                  "-allowed_hosts on all nodes");
  }
  if (hosts_.is_cross_site(head, is_tls_)) {
    return refuse(403,
                  "the Origin or Sec-Fetch-Site header says that a web page of another site "
                  "has sent this request; behind a proxy, pass the Host header unchanged and "
                  "add its name to -allowed_hosts");
  }
  target = head.target;
  is_http11 = head.http11;
  keeps_alive = head.keep_alive && head.http11;
  expects_continue = head.expects_continue && head.http11;
  is_chunked_ = head.chunked;
  body_bytes_ = head.content_length.value_or(0);
  read_metadata(bytes);
  input.erase(0, size);
  state_ = State::kBody;
}

/// `head` is well-formed.
void GatewayRequest::read_metadata(std::string_view head) {
  constexpr std::string_view kPrefix = "grpc-metadata-";
  while (head.size() > 2) {
    const std::string_view line = head.substr(0, head.find("\r\n"));
    head.remove_prefix(line.size() + 2);
    std::string name(line.substr(0, line.find(':')));
    std::string_view value = line.substr(std::min(line.size(), name.size() + 1));
    value.remove_prefix(std::min(value.size(), value.find_first_not_of(" \t")));
    value = value.substr(0, value.find_last_not_of(" \t") + 1);
    for (char& c : name) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    if (name == "content-type") has_grpc_type = value.starts_with("application/grpc");
    if (name == "grpc-timeout") metadata.emplace_back(name, value);
    if (name.starts_with(kPrefix)) metadata.emplace_back(name.substr(kPrefix.size()), value);
  }
}

void GatewayRequest::read_body(std::string& input) {
  using Chunks = http::ChunkDecoder::State;
  http::ChunkDecoder::Step step{Chunks::kNoMemory, 0};
  const bool has_memory = memory_.resize(body_.size() + input.size());
  if (has_memory && is_chunked_) {
    step = chunks_.feed(input, body_, body_bytes_max_);
  } else if (has_memory) {
    const std::string_view part = std::string_view(input).substr(0, body_bytes_ - body_.size());
    if (body_.append(part)) {
      step = {body_.size() == body_bytes_ ? Chunks::kDone : Chunks::kMore, part.size()};
    }
  }
  input.erase(0, step.used);
  switch (step.state) {
    case Chunks::kMore:
      return;
    case Chunks::kDone:
      state_ = State::kComplete;
      return;
    case Chunks::kMalformed:
      return refuse(400, "the chunks of the body are malformed");
    case Chunks::kTooLarge:
      return refuse_size();
    case Chunks::kNoMemory:
      return refuse(503, "the calls on this port use all the memory that they may have");
  }
}

void GatewayRequest::refuse_size() {
  refuse(413, "the body is larger than " + std::to_string(body_bytes_max_) +
                  " bytes: send smaller requests, or raise the store's max_request_bytes");
}

void GatewayRequest::refuse(uint16_t status, std::string_view text) {
  state_ = State::kRefused;
  keeps_alive = false;
  refusal_status = status;
  refusal_text = text;
}

}  // namespace multiraft::etcd
