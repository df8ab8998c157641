// Every command is valid or refused with a reason. Valid ones must encode to the same bytes.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/range_merge.h"
#include "kv/txn/step.h"

using namespace multiraft;

namespace {

SharedBytes encode(const kv::CommandView& view, bool grows) {
  switch (view.kind) {
    case kv::CommandKind::kStore:
      return SharedBytes::copy_of(
          kv::begin_store_command(grows, view.last_term).append(view.value));
    case kv::CommandKind::kPut:
      return kv::encode_put(view.key, view.value, view.options);
    case kv::CommandKind::kDelete:
      return kv::encode_delete(view.key, view.options);
    case kv::CommandKind::kDeleteRange:
      return kv::encode_delete_range(view.key, view.end, view.options.token);
    case kv::CommandKind::kTransaction:
      return kv::encode_transaction(view.transaction);
    case kv::CommandKind::kExpire:
      return kv::encode_expire(view.expiring);
    case kv::CommandKind::kCheckpoint:
      return kv::encode_checkpoint();
    case kv::CommandKind::kReport:
      return kv::encode_report(view.report);
    case kv::CommandKind::kClaim:
      return kv::encode_claim(view.key, view.end);
    case kv::CommandKind::kSplit:
      return kv::encode_split(view.split);
    case kv::CommandKind::kLoad:
      return kv::encode_load(view.load);
    case kv::CommandKind::kStep:
      return kv::encode_step(*kv::decode_step(view.value));
    case kv::CommandKind::kPin:
      return kv::encode_pin_command(*kv::decode_pin_command(view.value));
    case kv::CommandKind::kFence:
      return kv::encode_fence_command(*kv::decode_fence_command(view.value));
    case kv::CommandKind::kFreeze:
    case kv::CommandKind::kAbsorb:
    case kv::CommandKind::kCancelMerge:
    case kv::CommandKind::kThaw:
      return kv::encode_merge_step(view.kind, view.merge);
  }
  MR_UNREACHABLE("command kind");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view payload(reinterpret_cast<const char*>(data), size);
  const bool grows = kv::grows(payload);
  kv::CommandView view;
  const kv::ResultCode code = kv::decode_command(payload, view);
  MR_ASSERT(kv::result_code_name(static_cast<uint64_t>(code)) != "UNKNOWN_CODE");
  if (code != kv::ResultCode::kApplied) return 0;
  SharedBytes command =
      kv::is_keeping_absorb(payload) ? kv::encode_keeping_absorb(view.merge) : encode(view, grows);
  if (view.stamp) command = kv::with_stamp(command, *view.stamp);
  MR_ASSERT(kv::takes_time(command) == static_cast<bool>(view.time));
  const SharedBytes again = view.time ? kv::with_time(command, view.time) : command;
  MR_ASSERT(again.view() == payload);
  return 0;
}
