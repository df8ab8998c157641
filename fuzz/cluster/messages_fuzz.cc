// The first byte selects a type of message between nodes, the rest is its content. Everything that
// can be decoded must encode to the same bytes.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "base/tagged_fields.h"
#include "cluster/common/messages.h"
#include "fuzz/input.h"
#include "registry/command.h"

using namespace multiraft;

namespace {

template <class T>
void expect_same(const Result<T>& decoded, std::string_view bytes) {
  if (!decoded) {
    MR_ASSERT(decoded.status().code() == StatusCode::kCorruption);
    return;
  }
  MR_ASSERT(cluster::encode(*decoded).view() == bytes);
}

void silences(std::string_view value) {
  const SharedBytes tags = with_tagged_bytes({}, CallTag::kSilences, value);
  const Result<cluster::Silences> decoded = cluster::decode_silences({{}, tags});
  MR_ASSERT(!decoded || cluster::encode(*decoded).tags == tags);
}

void outcome(fuzz::Input& input) {
  ApplyResult result;
  result.code = input.u8();
  result.data = SharedBytes::copy_of(input.rest());
  auto decoded = registry::decode_outcome(result);
  if (!decoded) return;
  (void)decoded->status();
  const ApplyResult again = registry::encode_outcome(*decoded);
  MR_ASSERT(again.code == result.code && again.data.view() == result.data.view());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const uint8_t kind = input.u8() % 11;
  if (kind == 6) {
    outcome(input);
    return 0;
  }
  const std::string_view bytes = input.rest();
  if (kind == 0) expect_same(cluster::decode_join_request(bytes), bytes);
  if (kind == 1) expect_same(cluster::decode_join_answer(bytes), bytes);
  if (kind == 2) expect_same(cluster::decode_admin_request(bytes), bytes);
  if (kind == 3) expect_same(cluster::decode_verdict(bytes), bytes);
  if (kind == 4) expect_same(cluster::decode_uuid(bytes), bytes);
  if (kind == 7) expect_same(cluster::decode_registry_position(bytes), bytes);
  if (kind == 7) silences(bytes.substr(0, kTagBlockBytesMax / 2));
  if (kind == 8) expect_same(cluster::decode_range_stats(bytes), bytes);
  if (kind == 8) expect_same(cluster::decode_measurements(bytes), bytes);
  if (kind == 9) expect_same(cluster::decode_node_load(bytes), bytes);
  if (kind == 10) expect_same(cluster::decode_placement_status(bytes), bytes);
  if (kind == 5) {
    auto known = cluster::decode_leader_known(bytes);
    if (known) MR_ASSERT(cluster::encode_leader_known(*known).view() == bytes);
  }
  return 0;
}
