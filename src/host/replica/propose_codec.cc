#include "host/replica/propose_codec.h"

#include "base/field_codec.h"

namespace multiraft::host {
namespace {

/// No term gets this high, so the bit can announce a cost.
constexpr uint64_t kTermHasCost = uint64_t{1} << 63;

}  // namespace

SharedBytes encode_write_result(const WriteResult& result) {
  if (!result.status) {
    return SharedBytes::copy_of(encode_fields(result.leader) + result.status.message());
  }
  const uint64_t term = result.term.value | (result.cost > 0 ? kTermHasCost : 0);
  std::string out = encode_fields(result.leader, result.index, term, result.result.code);
  if (result.cost > 0) out += encode_fields(result.cost);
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
  const bool has_cost = (result.term.value & kTermHasCost) != 0;
  result.term.value &= ~kTermHasCost;
  if (has_cost) result.cost = in.u64();
  result.result.data = SharedBytes::copy_of(in.bytes(in.remaining()));
  if (in.failed() || (has_cost && result.cost == 0)) {
    result.status = Status(StatusCode::kUnknownOutcome, "the leader's response could not be read");
  }
  return result;
}

}  // namespace multiraft::host
