#include "declared_sizes.h"

#include <utility>

namespace multiraft::sim {
namespace {

class DeclaredReader final : public kv::KvReader {
 public:
  DeclaredReader(std::shared_ptr<const kv::KvReader> real, uint64_t factor)
      : real_(std::move(real)), factor_(factor) {}

  Result<uint64_t> approximate_bytes() const override {
    const Result<uint64_t> bytes = real_->approximate_bytes();
    return bytes ? Result<uint64_t>(*bytes * factor_) : bytes;
  }
  Result<Footprint> footprint() const override {
    Result<Footprint> footprint = real_->footprint();
    if (footprint) footprint->data_bytes *= factor_;
    return footprint;
  }

  kv::RangeDescriptor descriptor() const override { return real_->descriptor(); }
  Result<std::optional<kv::KvValue>> get(std::string_view key, kv::ReadTier tier) const override {
    return real_->get(key, tier);
  }
  Result<std::optional<kv::KvValue>> get_between_adds(std::string_view key,
                                                      kv::ReadTier tier) const override {
    return real_->get_between_adds(key, tier);
  }
  Result<kv::ScanPage> scan(const kv::ScanRequest& request) const override {
    return real_->scan(request);
  }
  Result<std::optional<kv::KvValue>> get_at(uint64_t snapshot, std::string_view key,
                                            kv::ReadTier tier) const override {
    return real_->get_at(snapshot, key, tier);
  }
  Result<kv::ChangesPage> changes(const kv::ChangesRequest& request) const override {
    return real_->changes(request);
  }
  Result<kv::HistoryPage> inspect_history(std::string_view from) const override {
    return real_->inspect_history(from);
  }
  Result<uint64_t> history_bytes() const override { return real_->history_bytes(); }
  kv::Revision saved_through() const override { return real_->saved_through(); }
  Result<kv::Outcome> read(const kv::Transaction& transaction, kv::ReadTier tier) const override {
    return real_->read(transaction, tier);
  }
  Result<kv::PartRows> read_part(std::span<const kv::Selector> selectors, size_t bytes_max,
                                 kv::ReadTier tier) const override {
    return real_->read_part(selectors, bytes_max, tier);
  }
  Result<std::vector<kv::ExpiredKey>> expired(kv::WallTime now, size_t keys_max) const override {
    return real_->expired(now, keys_max);
  }
  Result<kv::OldestRequest> oldest_request() const override { return real_->oldest_request(); }
  Result<std::optional<std::string>> split_key() const override { return real_->split_key(); }
  kv::TxnTable* transactions() const override { return real_->transactions(); }

 private:
  const std::shared_ptr<const kv::KvReader> real_;
  const uint64_t factor_;
};

}  // namespace

std::shared_ptr<const kv::KvReader> with_declared_size(std::shared_ptr<const kv::KvReader> real,
                                                       uint64_t factor) {
  if (factor == 1) return real;
  return std::make_shared<DeclaredReader>(std::move(real), factor);
}

}  // namespace multiraft::sim
