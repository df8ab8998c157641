#include "etcd/port/json_pieces.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <atomic>
#include <cstdint>
#include <utility>

#include "etcd/port/json_mapping.h"

namespace multiraft::etcd {
namespace {

Status malformed_piece() {
  return {StatusCode::kInvalidArgument, "a piece of the response cannot be converted to JSON"};
}

google::protobuf::io::CodedInputStream reader_of_piece(std::string_view bytes) {
  return google::protobuf::io::CodedInputStream(reinterpret_cast<const uint8_t*>(bytes.data()),
                                                static_cast<int>(bytes.size()));
}

/// The size of the complete fields with this tag at the start of `bytes`.
size_t bytes_with_tag(std::string_view bytes, uint32_t tag) {
  auto in = reader_of_piece(bytes);
  size_t size = 0;
  while (in.ReadTag() == tag && google::protobuf::internal::WireFormatLite::SkipField(&in, tag)) {
    size = static_cast<size_t>(in.CurrentPosition());
  }
  return size;
}

}  // namespace

Result<std::string> JsonPieces::convert(std::string_view piece) {
  std::string json;
  while (!piece.empty()) {
    if (open_.empty()) return malformed_piece();
    const Result<size_t> used = convert_field(piece.substr(0, open_.back().end - offset_), json);
    if (!used) return used.status();
    piece.remove_prefix(*used);
    offset_ += *used;
    for (; !open_.empty() && open_.back().end == offset_; open_.pop_back()) {
      json += open_.back().last_field->is_repeated() ? "]}" : "}";
    }
  }
  return json;
}

Result<size_t> JsonPieces::convert_field(std::string_view bytes, std::string& json) {
  const google::protobuf::Descriptor& type = *open_.back().type;
  auto in = reader_of_piece(bytes);
  const uint32_t tag = in.ReadTag();
  const auto* field = type.FindFieldByNumber(static_cast<int>(tag >> 3));
  if (field == nullptr) return malformed_piece();
  begin_value(*field, json);
  const size_t complete = bytes_with_tag(bytes, tag);
  if (complete == 0) {
    uint32_t size = 0;
    if (!field->message_type() || !in.ReadVarint32(&size) || size == 0) return malformed_piece();
    const auto used = static_cast<size_t>(in.CurrentPosition());
    open_.push_back({field->message_type(), offset_ + used + size});
    return used;
  }
  // Protobuf prints {"name":value} or {"name":[values]}, of which only the values are needed.
  const Result<std::string> object = json_of(type, bytes.substr(0, complete), std::atomic(false));
  if (!object) return object.status();
  const size_t brackets = field->is_repeated() ? 2 : 1;
  const size_t start = object->find(':') + brackets;
  json.append(*object, start, object->size() - start - brackets);
  return complete;
}

void JsonPieces::begin_value(const google::protobuf::FieldDescriptor& field, std::string& json) {
  const auto* last = std::exchange(open_.back().last_field, &field);
  if (last != nullptr && last != &field && last->is_repeated()) json += ']';
  json += last == nullptr ? '{' : ',';
  if (last != &field)
    json.append(json_string(field.name())).append(field.is_repeated() ? ":[" : ":");
}

}  // namespace multiraft::etcd
