#pragma once
// Checks the fields of a request by the rules of HTTP/2 (RFC 9113 8.1 to 8.3) and of gRPC.
//
// nghttp2 has such checks, but they refuse etcd's client 3.4, which sends a URL as the authority.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace multiraft::grpc {

class RequestHead {
 public:
  /// Why a request is no call. Both texts are static.
  struct Refusal {
    std::string_view http_status;
    std::string_view text;
  };

  /// True if the field belongs to the metadata of the call.
  bool add(std::string_view name, std::string_view value);
  /// After the last field.
  std::optional<Refusal> refusal() const;
  /// False if content-length promises another size.
  bool allows_body(uint64_t bytes, bool is_complete) const;

 private:
  void add_pseudo_field(std::string_view name, std::string_view value);
  void set_content_length(std::string_view value);

  std::string_view fault_;
  std::optional<uint64_t> content_length_;
  bool has_method_ = false;
  bool has_scheme_ = false;
  bool has_path_ = false;
  bool has_authority_ = false;
  bool has_regular_field_ = false;
  bool is_post_ = false;
  bool is_grpc_ = false;
};

}  // namespace multiraft::grpc
