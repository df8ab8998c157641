// The HTTP answer of another node: u8 kind of the request, u16 status, the body. It must give an
// error, or the type of answer that the router expects for that kind.

#include <cstddef>
#include <cstdint>
#include <variant>

#include "base/assert.h"
#include "fuzz/input.h"
#include "rest/remote/http_reply.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using Kind = keyspace::RangeRequest::Kind;
  fuzz::Input input(fuzz::view_of(data, size));
  const auto kind = static_cast<Kind>(1 + input.u8() % static_cast<int>(Kind::kSplit));
  client::Response response;
  response.status = input.u16() % 600;
  response.body = input.rest();
  response.fields = {{"Multiraft-Range", response.body}, {"ETag", response.body}};
  const Result<keyspace::RangeReply> reply = rest::parse_http_reply(kind, {}, response);
  MR_ASSERT(reply || reply.status().code() == StatusCode::kUnknownOutcome);
  if (!reply || !reply->is_ok()) return 0;
  const keyspace::RangeAnswer& answer = reply->value();
  MR_ASSERT(std::holds_alternative<service::ReadAnswer>(answer) == (kind == Kind::kRead));
  MR_ASSERT(std::holds_alternative<service::ScanAnswer>(answer) == (kind == Kind::kScan));
  MR_ASSERT(std::holds_alternative<service::Done>(answer) == (kind == Kind::kSplit));
  return 0;
}
