#pragma once
// How the calls of the etcd API look in JSON over HTTP: pure functions.

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "grpc/call.h"
#include "multiraft/status.h"

namespace google::protobuf {
class Descriptor;
class MethodDescriptor;
}  // namespace google::protobuf

namespace multiraft::etcd {

/// One call of the API. A value that is cheap to copy.
class JsonRoute {
 public:
  /// `path` is like "/v3/kv/range". kNotFound if no call has it.
  static Result<JsonRoute> find(std::string_view path);

  /// "/etcdserverpb.KV/Range".
  std::string grpc_method() const;
  bool has_answer_stream() const;
  const google::protobuf::Descriptor& answer_type() const;

  /// The messages in `body`, each with gRPC's prefix. An empty body is an empty message. Only a
  /// call with a stream of requests may have several. kInvalidArgument says what is wrong.
  Result<std::string> requests_of(std::string_view body) const;
  /// One line of JSON, without its end. Gives up soon after another thread sets `is_abandoned`.
  Result<std::string> answer_of(std::string_view message,
                                const std::atomic<bool>& is_abandoned) const;

 private:
  explicit JsonRoute(const google::protobuf::MethodDescriptor& method) : method_(&method) {}
  const google::protobuf::MethodDescriptor* method_;
};

/// As JsonRoute::answer_of(), for a message of any type.
Result<std::string> json_of(const google::protobuf::Descriptor& type, std::string_view message,
                            const std::atomic<bool>& is_abandoned);
uint16_t http_status_of(grpc::Code code);
std::string json_string(std::string_view text);
/// The body of a call that has failed.
std::string json_error(grpc::Code code, std::string_view text);
/// The last line of a stream that has failed.
std::string json_stream_error(grpc::Code code, std::string_view text);

}  // namespace multiraft::etcd
