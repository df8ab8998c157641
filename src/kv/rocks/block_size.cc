#include "kv/rocks/block_size.h"

#include <rocksdb/slice.h>

#include <cstddef>

namespace multiraft::kv {
namespace {

/// The rows of a block are at least this many times as large as its key in the index.
constexpr size_t kBlockBytesPerKeyByte = 24;
/// Such a value gets a block of its own, so that a read of the key before it does not unpack it.
constexpr size_t kLoneValueBytesMin = size_t{128} * 1'024;

class BlockSizePolicy final : public rocksdb::FlushBlockPolicy {
 public:
  explicit BlockSizePolicy(rocksdb::FlushBlockPolicy* usual) : usual_(usual) {}

  /// Returns true if this row begins a new block.
  bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    const bool is_full =
        value.size() >= kLoneValueBytesMin
            ? bytes_ > 0
            : bytes_ >= kBlockBytesPerKeyByte * last_key_bytes_ && usual_->Update(key, value);
    bytes_ = (is_full ? 0 : bytes_) + key.size() + value.size();
    last_key_bytes_ = key.size();
    return is_full;
  }

 private:
  const std::unique_ptr<rocksdb::FlushBlockPolicy> usual_;
  size_t bytes_ = 0;
  size_t last_key_bytes_ = 0;
};

/// It keeps the name of its base class, so that RocksDB's tools can read the stored options.
class BlockSizePolicyFactory final : public rocksdb::FlushBlockBySizePolicyFactory {
 public:
  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new BlockSizePolicy(FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(options, block));
  }
};

}  // namespace

std::shared_ptr<rocksdb::FlushBlockPolicyFactory> make_block_size_policy() {
  return std::make_shared<BlockSizePolicyFactory>();
}

}  // namespace multiraft::kv
