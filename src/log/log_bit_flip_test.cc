// Flips bits of a small log, byte by byte. Each flip must be detected or harmless. It must never
// produce wrong data silently.

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "base/testing/stride.h"
#include "log/testing/simulated_log.h"

namespace multiraft::log {
namespace {

/// Writes a log with every type of record, in several segments and a prepared one.
void write_small_log(LogHarness& h) {
  h.options.segment_bytes = 24 * 1024;
  h.options.cache_bytes = 0;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.create(2, 5, snapshot_at(10, 2));
  h.append(1, 1, 6, 1, 300);
  h.append(2, 11, 3, 2, 100);
  h.settle();
  h.save_state(1, {Term(4), ReplicaId(2), LogIndex(3)});
  h.append(1, 5, 3, 4, 500);
  h.announce(2, snapshot_at(20, 3));
  h.settle();
  h.create(3);
  h.compact(1, 3);
  h.install(2, snapshot_at(20, 3));
  h.append(1, 8, 3, 4, 3000);
  h.settle();
  h.remove(3);
  h.append(1, 11, 4, 4, 2500);
  h.settle();
}

struct Verdict {
  uint64_t flips = 0;
  uint64_t detected = 0;
  uint64_t harmless = 0;
};

/// MULTIRAFT_CRASH_FULL: flip all eight bits of a byte instead of one.
bool all_bits() { return std::getenv("MULTIRAFT_CRASH_FULL") != nullptr; }

/// Opens the log, reads everything, and waits for the full check of segments opened by footers.
Result<Model> open_and_read(LogHarness& h) {
  MR_RETURN_IF_ERROR(h.open_unchecked());
  Result<Model> read = read_model(h.log());
  h.env().run_until_idle();
  if (!h.fatal()) return h.fatal();
  return read;
}

/// Flips bits in copies of the log that `h` wrote. If the log opens, it must equal `expected` or,
/// if its end may be incomplete, some state in the history of `h`.
class Flipper {
 public:
  Flipper(LogHarness& h, bool torn_end)
      : original_(h), torn_end_(torn_end), image_(h.env().disk().crash_image(kKept, 1)) {}

  void flip_everything() {
    for (const std::string& name : original_.segment_files()) {
      for (uint64_t at = 0; at < original_.options.segment_bytes; at += test_stride()) {
        for (unsigned bit = 0; bit < 8; ++bit) {
          if (!all_bits() && bit != at % 8) continue;
          const std::string wrong = flip("/log/" + name, at, bit);
          ASSERT_EQ(wrong, "") << name << " byte " << at << " bit " << bit;
        }
      }
    }
    printf("%llu flips: %llu detected, %llu harmless\n",
           static_cast<unsigned long long>(verdict.flips),
           static_cast<unsigned long long>(verdict.detected),
           static_cast<unsigned long long>(verdict.harmless));
  }

  Verdict verdict;

 private:
  static constexpr env::CrashMode kKept = env::CrashMode::kKeepAll;

  /// Returns an empty string, or describes the wrong data.
  std::string flip(const std::string& path, uint64_t offset, unsigned bit) {
    LogHarness h(offset + 1);
    h.options = original_.options;
    h.env().set_disk(image_->crash_image(kKept, 1));
    if (!h.env().disk().flip_bit(path, offset, bit)) return "cannot flip";
    ++verdict.flips;
    Result<Model> read = open_and_read(h);
    if (!read) {
      ++verdict.detected;
      return read.status().code() == StatusCode::kCorruption ? "" : read.status().to_string();
    }
    const std::string wrong =
        torn_end_ ? original_.differs_from_history(*read) : difference(original_.model(), *read);
    if (wrong.empty()) ++verdict.harmless;
    return wrong;
  }

  LogHarness& original_;
  const bool torn_end_;
  std::unique_ptr<env::SimFileSystem> image_;
};

TEST(Log_BitFlip, AnywhereInALogThatWasClosed_IsDetectedOrHarmless) {
  LogHarness h;
  write_small_log(h);
  h.append(1, 15, 2, 5, 700);  // Written by close(), together with the synced mark.
  h.close();
  ASSERT_GE(h.segment_files().size(), 3u);  // At least one is opened by its footer.
  Flipper flipper(h, false);
  flipper.flip_everything();
  EXPECT_GT(flipper.verdict.detected, 5'000u / test_stride());
  EXPECT_GT(flipper.verdict.harmless, 5'000u / test_stride());
}

TEST(Log_BitFlip, AnywhereInALogThatIsIdle_IsDetectedOrHarmless) {
  // The process is killed while the log is idle: the synced mark covers everything.
  LogHarness h;
  write_small_log(h);
  Flipper flipper(h, false);
  flipper.flip_everything();
  EXPECT_GT(flipper.verdict.detected, 5'000u / test_stride());
}

TEST(Log_BitFlip, AnywhereInALogThatWasKilledWhileWriting_IsDetectedOrAStateThatWas) {
  // Nothing proves that the last batch was synced, so a flipped bit in it looks like an incomplete
  // write and the batch is cut off. The synced marks cover everything before it.
  LogHarness h;
  write_small_log(h);
  h.start_history();
  h.append(1, 15, 3, 5, 400);
  h.append(2, 21, 2, 5, 400);
  h.flush_and_run();
  Flipper flipper(h, true);
  flipper.flip_everything();
  EXPECT_GT(flipper.verdict.detected, 5'000u / test_stride());
}

}  // namespace
}  // namespace multiraft::log
