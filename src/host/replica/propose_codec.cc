#include "host/replica/propose_codec.h"

#include "base/field_codec.h"

namespace multiraft::host {

SharedBytes encode_write_result(const WriteResult& result) {
  if (!result.status) {
    return SharedBytes::copy_of(encode_fields(result.leader) + result.status.message());
  }
  std::string out = encode_fields(result.leader, result.index, result.term, result.result.code);
  return SharedBytes::copy_of(out.append(result.result.data.view()));
}

WriteResult decode_write_result(StatusCode code, std::string_view payload) {
  WriteResult result;
  ByteReader in(payload);
  result.leader = ReplicaId(in.u64());
  if (code != StatusCode::kOk) {
    result.status = Status(code, std::string(in.bytes(in.remaining())));
    return result;
  }
  FieldDecoder{in}(result.index, result.term, result.result.code);
  result.result.data = SharedBytes::copy_of(in.bytes(in.remaining()));
  if (in.failed()) {
    result.status = Status(StatusCode::kUnknownOutcome, "the leader's response could not be read");
  }
  return result;
}

}  // namespace multiraft::host
