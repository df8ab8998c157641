// Requests for keys and their replies. A first byte of 0 selects a request, any other the reply to
// a request of that kind. A valid request must encode to the same bytes. A reply may lose a reason
// that this program does not know, and is stable from then on.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/tagged_fields.h"
#include "fuzz/input.h"
#include "keyspace/range_codec.h"

using namespace multiraft;

namespace {

void check_request(const CallPayload& payload) {
  const Result<keyspace::RangeRequest> request = keyspace::decode_request(payload);
  MR_ASSERT(request || request.status().code() == StatusCode::kInvalidArgument);
  if (!request) return;
  const CallPayload again =
      keyspace::encode_request(*request, request->tenant, request->reservation);
  MR_ASSERT(again.body == payload.body);
  MR_ASSERT(again.tags == payload.tags);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using Kind = keyspace::RangeRequest::Kind;
  fuzz::Input input(fuzz::view_of(data, size));
  const int first = input.u8();
  const int selector =
      first == static_cast<int>(Kind::kChanges) || first == static_cast<int>(Kind::kPart)
          ? first
          : first % (static_cast<int>(Kind::kSplit) + 1);
  const SharedBytes bytes = SharedBytes::copy_of(input.rest());
  if (selector == 0) {
    check_request(bytes);
    // The last bytes also serve as the value of a tagged field.
    const size_t size_of_body = bytes.size() - std::min(bytes.size(), sizeof(uint64_t));
    check_request({bytes.slice(0, size_of_body),
                   with_tagged_bytes({}, CallTag::kFenceToken, bytes.view().substr(size_of_body))});
    return 0;
  }
  const auto kind = static_cast<Kind>(selector);
  const Result<keyspace::RangeReply> reply = keyspace::decode_reply(kind, bytes);
  if (!reply) {
    MR_ASSERT(reply.status().code() == StatusCode::kUnknownOutcome);
    return 0;
  }
  const SharedBytes encoded = keyspace::encode_reply(*reply);
  const Result<keyspace::RangeReply> again = keyspace::decode_reply(kind, encoded);
  MR_ASSERT(again && keyspace::encode_reply(*again) == encoded);
  return 0;
}
