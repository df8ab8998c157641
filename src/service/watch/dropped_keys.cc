#include "service/watch/dropped_keys.h"

#include <cstdint>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "service/watch/change_history.h"

namespace multiraft::service {

struct DroppedKeys::Block {
  size_t bytes() const { return 2 * sizeof *this + keys.capacity(); }

  Chain earlier;
  kv::Revision after;
  std::string keys{};  ///< Each follows its length.
};

void DroppedKeys::keep_up_to(size_t bytes_max) {
  if (bytes_max_.exchange(bytes_max) <= bytes_max) return;
  const MutexLock lock(mutex_);
  shrink();
}

void DroppedKeys::shrink() {
  for (; bytes() > bytes_max_; oldest_first_.pop_front()) bytes_ -= oldest_first_.front()->bytes();
}

void DroppedKeys::append(Chain& chain, std::string_view changes, kv::Revision after) {
  if (bytes_max_.load(std::memory_order_relaxed) == 0) return chain.reset();
  auto block = std::make_shared<Block>(Block{chain, after});
  ByteWriter out(block->keys);
  std::string_view previous;
  for (kv::Change change; ChangeHistory::next(changes, change);) {
    if (std::exchange(previous, change.key) == change.key) continue;
    out.u16(static_cast<uint16_t>(change.key.size()));
    out.bytes(change.key);
  }
  block->keys.shrink_to_fit();
  chain = block;
  const MutexLock lock(mutex_);
  bytes_ += block->bytes();
  oldest_first_.push_back(std::move(block));
  shrink();
}

bool DroppedKeys::visit(const Chain& chain, kv::Revision after,
                        absl::FunctionRef<void(std::string_view key)> take) {
  for (auto block = chain.lock(); block != nullptr; block = block->earlier.lock()) {
    for (ByteReader in(block->keys); in.remaining() > 0;) take(in.bytes(in.u16()));
    if (block->after <= after) return true;
  }
  return false;
}

}  // namespace multiraft::service
