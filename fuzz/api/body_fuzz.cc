// Every body is understood or refused with a reason. The result does not depend on the chunks.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "api/json_body.h"
#include "api/placement_json.h"
#include "api/transaction_body.h"
#include "base/assert.h"
#include "base/limits.h"
#include "http/chunks.h"
#include "service/txn/part_reader.h"

using namespace multiraft;

namespace {

struct Decoded {
  http::ChunkDecoder::State state = http::ChunkDecoder::State::kMore;
  std::string body;
  size_t used = 0;
  friend bool operator==(const Decoded&, const Decoded&) = default;
};

Decoded decode(std::string_view text, size_t piece) {
  constexpr size_t kBodyBytesMax = 1000;
  MemoryBudget budget(limits::kMiB);
  http::BodyBuffer body(budget);
  http::ChunkDecoder decoder;
  Decoded out;
  while (out.used < text.size() && out.state == http::ChunkDecoder::State::kMore) {
    const auto step = decoder.feed(text.substr(out.used, piece), body, kBodyBytesMax);
    MR_ASSERT(step.used > 0 && step.used <= text.size() - out.used);
    out.used += step.used;
    out.state = step.state;
  }
  MR_ASSERT(body.size() <= kBodyBytesMax);
  out.body = body.view();
  return out;
}

/// Everything that a client may send must fit into a command.
void check_transaction(std::string_view text) {
  api::TransactionBody body;
  const std::string wrong = api::parse_transaction_body(text, body);
  for (const char c : wrong) MR_ASSERT(c >= ' ' && c < 0x7f);
  if (!wrong.empty() || !kv::check_limits(body.transaction)) return;
  SharedBytes command = kv::encode_transaction(body.transaction);
  if (kv::takes_time(command)) command = kv::with_time(command, kv::WallTime(1));
  kv::CommandView view;
  MR_ASSERT(kv::decode_command(command.view(), view) == kv::ResultCode::kApplied);
  MR_ASSERT(view.transaction == body.transaction);
}

/// Other nodes accept the selectors and the reservation of an accepted refresh or release.
void check_refresh(std::string_view text) {
  for (const auto parse : {api::parse_refresh_body, api::parse_release_body}) {
    api::RefreshBody body;
    const std::string wrong = parse(text, body);
    for (const char c : wrong) MR_ASSERT(c >= ' ' && c < 0x7f);
    if (!wrong.empty()) continue;
    service::PartRequest request{.action = service::PartRequest::Action::kReserve,
                                 .selectors = body.selectors,
                                 .reservation = body.reservation.value_or(service::Reservation{1})};
    const std::string bytes = encode_fields(request);
    MR_ASSERT(decode_fields(bytes, request));
  }
}

/// The writes of a fence's holder must fit into a command too.
void check_fences(std::string_view text) {
  for (const auto parse : {api::parse_new_fence_body, api::parse_fence_change_body}) {
    api::FenceBody body;
    for (const char c : parse(text, body)) MR_ASSERT(c >= ' ' && c < 0x7f);
  }
  api::FenceWritesBody body;
  if (!api::parse_fence_writes_body(text, body).empty()) return;
  std::ranges::sort(body.writes, {}, &kv::FenceWrite::key);
  if (body.writes.empty() || !kv::check_fence_writes(body.writes)) return;
  const kv::FenceCommand command{
      kv::FenceCommand::Action::kWrite, {1, body.token, kv::FenceMark::Phase::kAll}, body.writes};
  const SharedBytes bytes = kv::encode_fence_command(command);
  MR_ASSERT(kv::decode_fence_command(bytes.view()) == command);
}

/// An accepted rule can be read again as it is shown.
void check_rule(std::string_view text) {
  placement::Rule rule;
  if (!api::parse_rule_body("r", text, rule).empty()) return;
  placement::Rule again;
  MR_ASSERT(api::parse_rule_body("r", api::rule_text(rule), again).empty());
  MR_ASSERT(again == rule);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  api::PutBody put;
  const std::string wrong_put = api::parse_put_body(text, put);
  for (const char c : wrong_put) MR_ASSERT(c >= ' ' && c < 0x7f);
  api::NewGroupBody group;
  const std::string wrong_group = api::parse_new_group_body(text, group);
  for (const char c : wrong_group) MR_ASSERT(c >= ' ' && c < 0x7f);
  if (wrong_group.empty()) MR_ASSERT(group.group && !group.nodes.empty());

  check_transaction(text);
  check_refresh(text);
  check_fences(text);
  check_rule(text);

  const Decoded whole = decode(text, size);
  MR_ASSERT(decode(text, 1) == whole);
  MR_ASSERT(decode(text, 3) == whole);
  return 0;
}
