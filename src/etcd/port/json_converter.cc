#include "etcd/port/json_converter.h"

#include <utility>

#include "admission/meter.h"
#include "base/assert.h"
#include "base/limits.h"

namespace multiraft::etcd {
namespace {

/// Up to a few milliseconds of work.
constexpr size_t kJsonOnWorkerBytesMax = 16 * limits::kKiB;
constexpr admission::Cost kJsonCostPerByte = 256;

}  // namespace

JsonConverter::JsonConverter(env::Executor& worker, env::Executor& thread,
                             std::shared_ptr<MemoryBudget> memory)
    : worker_(worker), thread_(thread), memory_(std::move(memory)) {}

void JsonConverter::parse(JsonRoute route, std::string_view body, Done done) {
  convert(
      std::string(body), [route](std::string_view input) { return route.requests_of(input); },
      std::move(done));
}

void JsonConverter::print(JsonRoute route, std::string message, Done done) {
  convert(
      std::move(message),
      [route, is_abandoned = is_abandoned_](std::string_view input) {
        return route.answer_of(input, *is_abandoned);
      },
      std::move(done));
}

void JsonConverter::print_piece(std::shared_ptr<JsonPieces> pieces, std::string piece,
                                std::shared_ptr<const MemoryCharge> reserved, Done done) {
  convert(
      std::move(piece),
      [pieces = std::move(pieces), reserved = std::move(reserved)](std::string_view input) {
        return pieces->convert(input);
      },
      std::move(done), /*is_reserved=*/true);
}

void JsonConverter::convert(std::string input, Work work, Done done, bool is_reserved) {
  MR_ASSERT(!is_busy());
  if (input.size() <= kJsonOnWorkerBytesMax) {
    admission::Meter::count(kJsonCostPerByte * input.size());
    return done(work(input));
  }
  // This claim is also what limits the thread's queue.
  MemoryCharge claim(memory_);
  if (!is_reserved && !claim.resize(input.size())) {
    return done(Status(StatusCode::kUnavailable,
                       "the calls on this port use all the memory that they may have"));
  }
  done_ = std::move(done);
  auto hand_back =
      env::posted_to(worker_, [this, is_abandoned = is_abandoned_](Result<std::string> output) {
        if (!*is_abandoned) std::exchange(done_, nullptr)(std::move(output));
      });
  thread_.post([input = std::move(input), work = std::move(work), claim = std::move(claim),
                hand_back = std::move(hand_back), is_abandoned = is_abandoned_]() mutable {
    if (*is_abandoned) return;
    Result<std::string> output = work(input);
    std::string().swap(input);
    claim.shrink_to(0);
    hand_back(std::move(output));
  });
}

}  // namespace multiraft::etcd
