#pragma once
// Converts a message that arrives in pieces (grpc::Call::begin_pieces()) to JSON.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
}  // namespace google::protobuf

namespace multiraft::etcd {

/// The results add up to the JSON of the whole message. It reads only messages that this process
/// has encoded. Used by one thread at a time.
class JsonPieces {
 public:
  JsonPieces(const google::protobuf::Descriptor& type, size_t message_bytes)
      : open_{{&type, message_bytes}} {}

  Result<std::string> convert(std::string_view piece);

 private:
  struct OpenMessage {
    const google::protobuf::Descriptor* type;
    size_t end;  ///< Its end as an offset in the whole message.
    const google::protobuf::FieldDescriptor* last_field = nullptr;
  };

  /// Converts the first field and its repetitions, or opens it if it continues in the next piece.
  /// Returns the number of bytes used.
  Result<size_t> convert_field(std::string_view bytes, std::string& json);
  void begin_value(const google::protobuf::FieldDescriptor& field, std::string& json);

  std::vector<OpenMessage> open_;  ///< The outermost comes first.
  size_t offset_ = 0;
};

}  // namespace multiraft::etcd
