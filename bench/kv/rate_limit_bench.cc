// Measures whether RocksDB's rate limiter lowers the tail latency during compactions:
//
//   bench_rate_limit DIRECTORY [SECONDS=8] [ROUNDS=2]
//
// Three threads stand for three nodes on one disk. Each has a database with the engine's options,
// and a log. A thousand times per second, it syncs one write to its log and puts a row. Latency
// counts from the time at which the write was due. In `calm` the rows are too small to fill a
// memtable; otherwise each database gets 6 MiB per second. The machine must be otherwise idle.

#include <fcntl.h>
#include <rocksdb/rate_limiter.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/assert.h"
#include "base/prng.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_open.h"
#include "kv/rocks/yielding_jobs.h"

namespace multiraft::kv {
namespace {

using BenchClock = std::chrono::steady_clock;
using limits::kKiB;
using limits::kMiB;

constexpr int kNodes = 3;
constexpr int kWritesPerSecond = 1'000;
constexpr size_t kLogBlockBytes = 8 * kKiB;
constexpr size_t kLogBlocks = 2'048;
constexpr size_t kBusyValueBytes = 6 * kKiB;
/// Small, so that several compactions fall into a few seconds.
constexpr size_t kMemtableBytes = 4 * kMiB;
constexpr size_t kStoredBytes = 48 * kMiB;

struct Variant {
  const char* name;
  size_t value_bytes;
  int64_t limit_mib_per_s;  ///< For each database; 0: none.
  bool is_auto_tuned;
};
constexpr std::array<Variant, 5> kVariants = {{{"calm", 16, 0, false},
                                               {"no limiter", kBusyValueBytes, 0, false},
                                               {"128 MiB/s", kBusyValueBytes, 128, false},
                                               {"48 MiB/s", kBusyValueBytes, 48, false},
                                               {"auto-tuned", kBusyValueBytes, 1'024, true}}};

struct Measurement {
  std::vector<double> latencies_ms;
  uint64_t level0_files_max = 0;

  double percentile_ms(double share) const {
    return latencies_ms[static_cast<size_t>(share * static_cast<double>(latencies_ms.size() - 1))];
  }
};

class ModelNode {
 public:
  ModelNode(const std::string& directory, const Variant& variant, uint64_t seed)
      : directory_(directory), variant_(variant), random_(seed) {
    RocksOptions sizes;
    sizes.write_buffer_bytes = kMemtableBytes;
    rocksdb::Options options = make_rocks_options(sizes, listener_);
    use_yielding_jobs(listener_->pace(), options);
    options.avoid_flush_during_shutdown = true;
    if (variant.limit_mib_per_s != 0) {
      // Short periods spread the writes evenly, and let the tuning settle within a run.
      options.rate_limiter.reset(rocksdb::NewGenericRateLimiter(
          variant.limit_mib_per_s << 20, /*refill_period_us=*/10'000, /*fairness=*/10,
          rocksdb::RateLimiter::Mode::kWritesOnly, variant.is_auto_tuned));
    }
    MR_ASSERT_MSG(std::filesystem::create_directories(directory_), "remove the last run's files");
    MR_ASSERT(open_rocks(options, directory_, db_).ok());
    log_ = ::open((directory_ + "/raft-log").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    MR_ASSERT(log_ >= 0);
  }
  ~ModelNode() {
    ::close(log_);
    db_.reset();
    std::filesystem::remove_all(directory_);
  }
  ModelNode(const ModelNode&) = delete;
  ModelNode& operator=(const ModelNode&) = delete;

  /// The stored keys ascend, which takes the least time, and cover the whole keyspace.
  void prepare() {
    for (size_t block = 0; block < kLogBlocks; ++block) write_log(block);
    MR_ASSERT(::fsync(log_) == 0);
    constexpr uint64_t kRows = kStoredBytes / kBusyValueBytes;
    for (uint64_t row = 0; row < kRows; ++row) put(UINT64_MAX / kRows * row, kBusyValueBytes);
    rocksdb::WaitForCompactOptions until_idle;
    until_idle.flush = true;
    MR_ASSERT(db_->WaitForCompact(until_idle).ok());
  }

  void run(int seconds) {
    const BenchClock::time_point start = BenchClock::now();
    for (int i = 0; i < seconds * kWritesPerSecond;) {
      std::this_thread::sleep_until(due(start, i));
      // Like a worker, it syncs all writes that are due at once.
      const int first = i;
      const BenchClock::time_point now = BenchClock::now();
      for (; i < seconds * kWritesPerSecond && due(start, i) <= now; ++i) {
        write_log(static_cast<size_t>(i) % kLogBlocks);
      }
      MR_ASSERT(::fdatasync(log_) == 0);
      for (int write = first; write < i; ++write) {
        put(random_.next(), variant_.value_bytes);
        const std::chrono::duration<double, std::milli> late =
            BenchClock::now() - due(start, write);
        measured_.latencies_ms.push_back(late.count());
      }
      measured_.level0_files_max = std::max(measured_.level0_files_max, level0_files(*db_));
    }
  }

  void add_to(Measurement& sum) const {
    sum.latencies_ms.insert(sum.latencies_ms.end(), measured_.latencies_ms.begin(),
                            measured_.latencies_ms.end());
    sum.level0_files_max = std::max(sum.level0_files_max, measured_.level0_files_max);
  }

 private:
  static BenchClock::time_point due(BenchClock::time_point start, int write) {
    return start + std::chrono::microseconds(int64_t{write} * 1'000'000 / kWritesPerSecond);
  }
  void write_log(size_t block) {
    const auto offset = static_cast<off_t>(block * kLogBlockBytes);
    MR_ASSERT(::pwrite(log_, block_.data(), block_.size(), offset) == ssize_t{kLogBlockBytes});
  }
  void put(uint64_t number, size_t value_bytes) {
    for (size_t at = 0; at < value_bytes; at += sizeof(uint64_t)) {
      const uint64_t noise = random_.next();
      std::memcpy(block_.data() + at, &noise, sizeof noise);
    }
    std::string key(TabletPrefix(TabletId(1), Space::kData).view());
    append_big_endian(number, key);
    MR_ASSERT(db_->Put(unlogged(/*no_slowdown=*/false), key, {block_.data(), value_bytes}).ok());
    listener_->pace().count_write(value_bytes);
  }

  const std::string directory_;
  const Variant& variant_;
  const std::shared_ptr<RocksListener> listener_ = std::make_shared<RocksListener>(kMemtableBytes);
  Prng random_;
  std::array<char, kLogBlockBytes> block_{};
  std::unique_ptr<rocksdb::DB> db_;
  int log_ = -1;
  Measurement measured_;
};

void measure(const std::string& directory, const Variant& variant, int seconds, Measurement& sum) {
  std::vector<std::unique_ptr<ModelNode>> nodes;
  for (uint64_t i = 1; i <= kNodes; ++i) {
    const std::string own = directory + "/rate-limit-" + std::to_string(i);
    nodes.push_back(std::make_unique<ModelNode>(own, variant, i));
  }
  const auto on_all = [&](auto work) {
    std::vector<std::jthread> threads;
    for (const auto& node : nodes) threads.emplace_back([&work, &node] { work(*node); });
  };
  on_all([](ModelNode& node) { node.prepare(); });
  on_all([seconds](ModelNode& node) { node.run(seconds); });
  for (const auto& node : nodes) node->add_to(sum);
}

void compare(const std::string& directory, int seconds, int rounds) {
  // Each node has one thread for flushes, and one for compactions.
  rocksdb::Env::Default()->SetBackgroundThreads(kNodes, rocksdb::Env::HIGH);
  rocksdb::Env::Default()->SetBackgroundThreads(kNodes, rocksdb::Env::LOW);
  std::array<Measurement, kVariants.size()> sums;
  for (int round = 0; round < rounds; ++round) {
    for (size_t turn = 0; turn < kVariants.size(); ++turn) {
      const size_t i = round % 2 == 0 ? turn : kVariants.size() - 1 - turn;
      measure(directory, kVariants[i], seconds, sums[i]);
    }
  }
  for (Measurement& sum : sums) std::ranges::sort(sum.latencies_ms);
  std::printf("%-12s %8s %8s %9s %12s %18s %13s\n", "", "p50_ms", "p99_ms", "p99.9_ms",
              "p99_to_calm", "p99_to_no_limiter", "level0_files");
  for (size_t i = 0; i < kVariants.size(); ++i) {
    const double p99_ms = sums[i].percentile_ms(0.99);
    std::printf("%-12s %8.2f %8.2f %9.2f %12.2f %18.2f %13d\n", kVariants[i].name,
                sums[i].percentile_ms(0.5), p99_ms, sums[i].percentile_ms(0.999),
                p99_ms / sums[0].percentile_ms(0.99), p99_ms / sums[1].percentile_ms(0.99),
                static_cast<int>(sums[i].level0_files_max));
  }
}

}  // namespace
}  // namespace multiraft::kv

int main(int argc, char** argv) {
  const int seconds = argc > 2 ? std::atoi(argv[2]) : 8;
  const int rounds = argc > 3 ? std::atoi(argv[3]) : 2;
  if (argc < 2 || argc > 4 || argv[1][0] == '-' || seconds < 1 || seconds > 3'600 || rounds < 1) {
    std::fprintf(stderr, "usage: bench_rate_limit DIRECTORY [SECONDS] [ROUNDS]\n");
    return 2;
  }
  multiraft::kv::compare(argv[1], seconds, rounds);
  return 0;
}
