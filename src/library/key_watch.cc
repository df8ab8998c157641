#include "library/key_watch.h"

#include <optional>
#include <utility>
#include <vector>

#include "library/key_positions.h"
#include "library/stream_reader.h"

namespace multiraft::library {
namespace {

class BlockingWatch final : public KeyWatch {
 public:
  explicit BlockingWatch(Gate gate) : reader_(std::move(gate)) {}

  Status open(const KeySpan& span, const KeyWatchPosition& from) {
    Result<KeyWatchPosition> opened = reader_.open(span, from, /*checkpoint_ns=*/0);
    if (opened) position_ = std::move(*opened);
    return opened.status();
  }

  Result<std::vector<KeyChange>> next(int64_t timeout_ms) override {
    if (!end_) return end_;
    StreamReader::Delivery delivery = reader_.next(timeout_ms, StreamReader::Wake::kForChanges);
    end_ = delivery.end;
    std::vector<KeyChange> changes;
    for (KeyEvent& event : delivery.events) {
      if (event.kind == KeyEvent::Kind::kProgress) {
        position_ = std::move(event.position);
        continue;
      }
      changes.push_back({std::move(event.key), std::nullopt, event.revision});
      if (event.kind == KeyEvent::Kind::kPut) changes.back().value = std::move(event.value);
    }
    if (changes.empty() && !end_) return end_;
    return changes;
  }

  KeyWatchPosition position() const override { return position_; }

 private:
  StreamReader reader_;
  KeyWatchPosition position_;
  Status end_;
};

}  // namespace

Result<std::unique_ptr<KeyWatch>> open_watch(std::shared_ptr<KeyspaceGate> gate,
                                             const KeySpan& span, const KeyWatchPosition& from) {
  MR_RETURN_IF_ERROR(check_position(gate, span, from));
  auto watch = std::make_unique<BlockingWatch>(std::move(gate));
  MR_RETURN_IF_ERROR(watch->open(span, from));
  return std::unique_ptr<KeyWatch>(std::move(watch));
}

}  // namespace multiraft::library
