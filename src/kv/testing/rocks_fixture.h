#pragma once
// One engine on a disk that can fail, for tests of features that only RocksDB has.

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/prng.h"
#include "kv/testing/faulty_disk.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv::testing {

class RocksTest : public ::testing::Test {
 protected:
  void SetUp() override { start(); }

  RocksOptions options() {
    RocksOptions options = small_rocks(dir_.path());
    options.env = disk_ ? disk_->env() : nullptr;
    options.on_warning = [this](std::string_view text) {
      const std::lock_guard lock(warnings_mutex_);
      warnings_ += std::string(text) + "\n";
    };
    return options;
  }
  void start() {
    auto engine = make_rocksdb_engine(options());
    ASSERT_TRUE(engine.is_ok()) << engine.status().to_string();
    engine_ = std::move(*engine);
    engine_->allow_formats_of(kNewestClusterVersion);
  }
  /// Loses power, with everything that was not synced, and starts again on a working disk.
  void crash(uint64_t keep_seed = 0) {
    disk_->lose_power();
    machine_.reset();
    engine_.reset();
    disk_->cut_unsynced(keep_seed);
    disk_ = std::make_unique<testing::FaultyDisk>();
    start();
  }
  void reclaim(bool urgent = true) {
    std::atomic<bool> cancelled = false;
    engine_->reclaim(urgent, cancelled);
  }
  /// Writes keys k0000.. whose values cannot be compressed.
  void fill(KvStateMachine& machine, int keys, size_t value_bytes = 200) {
    std::vector<SharedBytes> payloads;
    for (int i = 0; i < keys; ++i) payloads.push_back(encode_put(key(i), noise(value_bytes)));
    run(*engine_, machine, payloads);
  }
  static std::string key(int i) {
    const std::string digits = std::to_string(i);
    return "k" + std::string(6 - digits.size(), '0') + digits;
  }
  std::string noise(size_t bytes) {
    std::string out(bytes, '\0');
    for (char& c : out) c = static_cast<char>(random_.next());
    return out;
  }

  Prng random_{1};
  std::mutex warnings_mutex_;
  std::string warnings_;
  testing::TempDir dir_;
  std::unique_ptr<testing::FaultyDisk> disk_ = std::make_unique<testing::FaultyDisk>();
  std::unique_ptr<KvEngine> engine_;
  std::unique_ptr<KvStateMachine> machine_;
};

}  // namespace multiraft::kv::testing
