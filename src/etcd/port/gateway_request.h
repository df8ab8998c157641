#pragma once
// Reads the HTTP/1.1 requests of one connection from its bytes.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "http/body_buffer.h"
#include "http/chunks.h"
#include "http/hosts.h"
#include "http/message.h"

namespace multiraft::etcd {

class GatewayRequest {
 public:
  enum class State : uint8_t { kHead, kBody, kComplete, kRefused };

  /// `hosts` must outlive this object.
  GatewayRequest(std::shared_ptr<MemoryBudget> memory, size_t body_bytes_max,
                 const http::HostNames& hosts, bool is_tls)
      : body_bytes_max_(body_bytes_max),
        hosts_(hosts),
        is_tls_(is_tls),
        memory_(std::move(memory)) {}

  /// Removes from `input` what belongs to this request.
  State read(std::string& input);
  State state() const { return state_; }

  // -- Valid from kBody on.
  http::Method method = http::Method::kOther;
  std::string target;
  bool is_http11 = true;
  bool keeps_alive = false;
  bool expects_continue = false;
  bool has_grpc_type = false;  ///< Its Content-Type is that of gRPC.
  /// From the fields Grpc-Timeout and Grpc-Metadata-NAME, with names as gRPC has them.
  std::vector<std::pair<std::string, std::string>> metadata;
  std::string_view body() const { return body_.view(); }

  // -- With kRefused.
  uint16_t refusal_status = 0;
  std::string refusal_text;

 private:
  void read_head(std::string& input);
  void read_metadata(std::string_view head);
  void read_body(std::string& input);
  void refuse(uint16_t status, std::string_view text);
  void refuse_size();

  const size_t body_bytes_max_;
  const http::HostNames& hosts_;
  const bool is_tls_;
  State state_ = State::kHead;
  size_t searched_ = 0;
  bool is_chunked_ = false;
  size_t body_bytes_ = 0;
  MemoryCharge memory_;
  MemoryBudget unlimited_{SIZE_MAX};  ///< The charge counts the body.
  http::BodyBuffer body_{unlimited_};
  http::ChunkDecoder chunks_;
};

}  // namespace multiraft::etcd
