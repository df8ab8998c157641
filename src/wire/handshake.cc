#include "wire/handshake.h"

#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "wire/status_code.h"

namespace multiraft::wire {
namespace {

Status malformed(std::string_view what) {
  return {StatusCode::kCorruption, "a malformed " + std::string(what)};
}

bool is_connection_kind(uint8_t kind) { return kind >= 1 && kind <= 3; }

void append_cluster_version(std::string& payload, uint32_t version) {
  if (version != 0) ByteWriter(payload).u32(version);
}

uint32_t read_cluster_version(ByteReader& in) {
  return in.remaining() >= sizeof(uint32_t) ? in.u32() : 0;
}

}  // namespace

std::string encode(const Hello& hello) {
  MR_ASSERT(hello.recovered.size() <= kWorkersMax);
  const auto address = std::string_view(hello.raft_address).substr(0, Hello::kAddressBytesMax);
  std::string payload = encode_fields(
      hello.kind, uint8_t{0}, uint16_t{0}, hello.worker, hello.workers, hello.version_min,
      hello.version_max, uint32_t{0}, hello.cluster, hello.node, hello.incarnation, hello.to,
      hello.state, hello.boot_count, hello.recovered, address);
  append_cluster_version(payload, hello.cluster_version_max);
  return make_frame(FrameKind::kHello, payload);
}

Status decode(std::string_view payload, Hello& hello) {
  ByteReader in(payload);
  FieldDecoder read(in);
  const uint8_t kind = in.u8();
  bool zero = (in.u8() | in.u16()) == 0;
  read(hello.worker, hello.workers, hello.version_min, hello.version_max);
  zero &= in.u32() == 0;
  read(hello.cluster, hello.node, hello.incarnation, hello.to, hello.state, hello.boot_count,
       hello.recovered);
  const std::string_view address = in.sized();
  if (in.failed() || !zero || !is_connection_kind(kind) || hello.worker >= hello.workers ||
      hello.version_min > hello.version_max || hello.recovered.size() > kWorkersMax ||
      address.size() > Hello::kAddressBytesMax) {
    return malformed("hello");
  }
  hello.raft_address = address;
  hello.cluster_version_max = read_cluster_version(in);
  hello.kind = static_cast<ConnectionKind>(kind);
  return Status::ok();
}

std::string encode(const HelloReply& reply) {
  const auto text = std::string_view(reply.text).substr(0, HelloReply::kTextBytesMax);
  std::string payload = encode_fields(reply.code, uint8_t{0}, reply.version, reply.cluster,
                                      reply.node, reply.incarnation, text);
  ByteWriter out(payload);
  encode(reply.known, out);
  append_cluster_version(payload, reply.cluster_version_max);
  return make_frame(FrameKind::kHelloReply, payload);
}

Status decode(std::string_view payload, HelloReply& reply) {
  ByteReader in(payload);
  const uint8_t code = in.u8();
  const bool zero = in.u8() == 0;
  FieldDecoder{in}(reply.version, reply.cluster, reply.node, reply.incarnation, reply.text);
  if (!decode(in, reply.known) || !zero || !is_status_code(code) ||
      reply.text.size() > HelloReply::kTextBytesMax) {
    return malformed("response to a hello");
  }
  reply.cluster_version_max = read_cluster_version(in);
  reply.code = static_cast<StatusCode>(code);
  return Status::ok();
}

std::string encode(const Received& received) {
  return make_frame(FrameKind::kReceived, encode_fields(received.bytes));
}

Status decode(std::string_view payload, Received& received) {
  if (decode_fields(payload, received.bytes)) return Status::ok();
  return malformed("count of received bytes");
}

std::optional<Hello> decode_preview_hello(std::string_view payload) {
  Hello hello;
  uint64_t head = 0;
  const bool fits = decode_fields(payload, head, hello.cluster, hello.node, hello.incarnation,
                                  hello.to, hello.state, hello.boot_count, hello.recovered);
  // A later hello can fit this layout by chance. It has its protocol versions and four zero bytes
  // where the preview has a random cluster id, or 0.
  const bool is_later = hello.cluster.value != 0 && hello.cluster.value <= UINT32_MAX;
  if (!fits || is_later || !is_connection_kind(static_cast<uint8_t>(head))) return std::nullopt;
  return hello;
}

std::string encode_preview_refusal(NodeId self, std::string text) {
  // The preview rejects a protocol version, a field at the end, and the code kUnsupported.
  HelloReply reply;
  reply.code = StatusCode::kInvalidArgument;
  reply.version = 0;
  reply.node = self;
  reply.text = std::move(text);
  return encode(reply);
}

}  // namespace multiraft::wire
