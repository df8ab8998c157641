#include "kv/rocks/table_cuts.h"

#include <string>

#include "kv/rocks/rocks_keys.h"

namespace multiraft::kv {
namespace {

/// A run ends where a key differs from it at least this many bytes earlier than its own keys differ
/// from each other. A counter in the keys rarely carries that far.
constexpr size_t kRunEndDistanceBytes = 3;

class TableCuts final : public rocksdb::SstPartitioner {
 public:
  explicit TableCuts(uint64_t run_bytes_min) : run_bytes_min_(run_bytes_min) {}

  const char* Name() const override { return "TableCuts"; }
  bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return true; }

  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const rocksdb::Slice& previous = *request.prev_user_key;
    const rocksdb::Slice& next = *request.current_user_key;
    const uint64_t file_bytes = request.current_output_file_size;
    count_bytes(file_bytes, previous);
    if (previous == next) return rocksdb::kNotRequired;  // Snapshots keep several versions.
    if (ends_positions(previous, next) || ends_run(previous, next)) {
      run_start_.clear();
      next_run_start_.clear();
      is_after_cut_ = true;
      return rocksdb::kRequired;
    }
    // Concurrent requests of a sorted load arrive slightly out of order, so its first rows overlap
    // the last file of the previous compaction. They get a small file, which is cheap to merge.
    if (!is_after_cut_ || file_bytes < run_bytes_min_) return rocksdb::kNotRequired;
    is_after_cut_ = false;
    return rocksdb::kRequired;
  }

 private:
  static bool ends_positions(const rocksdb::Slice& previous, const rocksdb::Slice& next) {
    const TabletPrefix first_tablet(TabletId(1), uint8_t{0});
    return to_view(previous) < first_tablet.view() && to_view(next) >= first_tablet.view();
  }

  bool ends_run(const rocksdb::Slice& previous, const rocksdb::Slice& next) const {
    if (run_start_.empty()) return false;
    const size_t shared_with_next = previous.difference_offset(next);
    const size_t shared_in_run = previous.difference_offset(run_start_);
    const bool ends_space =
        shared_with_next < kTabletPrefixBytes && shared_in_run >= kTabletPrefixBytes;
    return ends_space || shared_with_next + kRunEndDistanceBytes <= shared_in_run;
  }

  /// Keeps `run_start_` between one and two times `run_bytes_min_` behind, also across files.
  void count_bytes(uint64_t file_bytes, const rocksdb::Slice& key) {
    bytes_ += file_bytes - (file_bytes >= file_bytes_ ? file_bytes_ : 0);
    file_bytes_ = file_bytes;
    if (!next_run_start_.empty() && bytes_ < run_bytes_min_) return;
    run_start_.swap(next_run_start_);
    next_run_start_.assign(key.data(), key.size());
    bytes_ = 0;
  }

  const uint64_t run_bytes_min_;
  std::string run_start_;  ///< Empty until enough has been written.
  std::string next_run_start_;
  uint64_t bytes_ = 0;  ///< Written since `next_run_start_`.
  uint64_t file_bytes_ = 0;
  bool is_after_cut_ = false;
};

class TableCutsFactory final : public rocksdb::SstPartitionerFactory {
 public:
  explicit TableCutsFactory(uint64_t table_bytes) : table_bytes_(table_bytes) {}

  const char* Name() const override { return "TableCuts"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<TableCuts>(table_bytes_ / 4);
  }

 private:
  const uint64_t table_bytes_;
};

}  // namespace

std::shared_ptr<rocksdb::SstPartitionerFactory> make_table_cuts(uint64_t table_bytes) {
  return std::make_shared<TableCutsFactory>(table_bytes);
}

}  // namespace multiraft::kv
