#include "kv/idempotency_horizon.h"

#include <algorithm>

#include "base/field_codec.h"

namespace multiraft::kv {
namespace {

/// The horizon advances a little further than necessary, so that a busy group rewrites its row a
/// few times per second and not with every request.
constexpr uint64_t kStepMsMax = 1'000;
constexpr uint64_t kStepsPerAge = 32;

bool is_far_ahead(WallTime time, WallTime now) { return time > now + Horizon::kSetBackMsMin; }

}  // namespace

std::string Horizon::encode() const {
  return encode_fields(WallTime(), through_, uint8_t{0}, future_, loaded_floor_);
}

std::optional<Horizon> Horizon::decode(std::string_view value) {
  Horizon horizon;
  WallTime time;
  uint8_t code = 0;
  if (!decode_fields(value, time, horizon.through_, code, horizon.future_, horizon.loaded_floor_) ||
      time) {
    return std::nullopt;
  }
  return horizon;
}

WallTime Horizon::effective(WallTime now) const {
  if (is_far_ahead(through_, now)) return now;
  return is_far_ahead(future_, now) ? through_ : std::max(through_, future_);
}

bool Horizon::admits(WallTime first_attempt, WallTime now) const {
  const WallTime horizon = effective(now);
  return first_attempt > horizon && first_attempt <= std::max(horizon, now) + kAheadMsMax;
}

WallTime Horizon::fresh_time(WallTime now) const { return std::max(now, effective(now) + 1); }

void Horizon::notice_clock(WallTime now) {
  if (!is_far_ahead(through_, now)) return;
  future_ = std::max(future_, through_);
  through_ = now;
}

void Horizon::forget(WallTime time, WallTime now) {
  if (is_far_ahead(time, now)) {
    if (time > future_) future_ = time + kStepMsMax;
  } else if (time > through_) {
    const uint64_t age_ms = now > time ? now.value - time.value : 0;
    through_ = time + std::min(age_ms / kStepsPerAge, kStepMsMax);
  }
}

void Horizon::note_load(Revision floor, WallTime now) {
  // The floor directly above the last one only seals that restore.
  if (!loaded_floor_ || floor > loaded_floor_ + 1) forget(now, now);
  loaded_floor_ = floor;
}

void Horizon::merge(const Horizon& other) {
  through_ = std::max(through_, other.through_);
  future_ = std::max(future_, other.future_);
  loaded_floor_ = std::max(loaded_floor_, other.loaded_floor_);
}

}  // namespace multiraft::kv
