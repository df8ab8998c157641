#include "upkeep/pins/history_passes.h"

#include <utility>

#include "base/coverage.h"
#include "kv/pins/pin_command.h"

namespace multiraft::upkeep {
namespace {

constexpr size_t kPageReadsAtOnce = 2;
constexpr size_t kTrimsAtOnce = 32;
/// With only one, clients that write large batches would make garbage faster than it goes.
constexpr size_t kTrimsPerPassMax = 8;

}  // namespace

struct HistoryPasses::Pass {
  GroupId group;
  kv::RangeDescriptor range;
  std::shared_ptr<const kv::KvReader> reader;
  Done done;
  std::optional<std::string> next = std::string();  ///< nullopt: all pages have been read.
  /// Every page so far had no pins and the `saved_through` of `range`, so all rows are garbage.
  bool clears_range = true;
  bool is_reading = false;  ///< Or waiting for its turn.
  bool has_failed = false;
  size_t trims = 0;
  PassResult result = {};
};

void HistoryPasses::begin(GroupId group, kv::RangeDescriptor range,
                          std::shared_ptr<const kv::KvReader> reader, Done done) {
  proceed(
      std::make_shared<Pass>(Pass{group, std::move(range), std::move(reader), std::move(done)}));
}

void HistoryPasses::stop() {
  is_stopped_ = true;
  ready_.clear();
}

void HistoryPasses::proceed(const PassPtr& pass) {
  const bool has_pages = pass->next && !pass->has_failed;
  if (!pass->is_reading && has_pages && pass->trims < kTrimsPerPassMax) {
    pass->is_reading = true;
    ready_.push_back(pass);
  } else if (!pass->is_reading && !has_pages && pass->trims == 0) {
    if (pass->has_failed) {
      pass->done(std::nullopt);
    } else if (std::exchange(pass->clears_range, false)) {
      // Only now is it certain that no row is left, because each earlier trim may have failed.
      MR_COVERAGE("upkeep: the last saved rows of a range are trimmed");
      trim(pass, {}, pass->range.saved_through);
    } else {
      pass->done(std::move(pass->result));
    }
  }
  read_pages();
}

void HistoryPasses::read_pages() {
  while (!ready_.empty() && reads_ < kPageReadsAtOnce && trims_ < kTrimsAtOnce) {
    PassPtr pass = std::move(ready_.front());
    ready_.pop_front();
    ++reads_;
    // Until the page arrives, the worker changes none of the fields that the pool uses.
    host_.pool().post(env::BlockingPool::Lane::kBulk, [this, pass = std::move(pass)]() mutable {
      const env::MonotonicTime began = clock_.now();
      Result<kv::HistoryPage> page = pass->reader->inspect_history(*pass->next);
      if (page && !page->next) {
        const Result<uint64_t> stored = pass->reader->history_bytes();
        pass->result.stored_bytes = stored ? *stored : 0;
      }
      host_.executor(0).post([this, pass = std::move(pass), page = std::move(page),
                              read_ns = clock_.now() - began]() mutable {
        if (!is_stopped_) take_page(pass, std::move(page), read_ns);
      });
    });
  }
}

void HistoryPasses::take_page(const PassPtr& pass, Result<kv::HistoryPage> page, int64_t read_ns) {
  --reads_;
  pass->is_reading = false;
  // After a merge, the pass may have missed rows. After a split, it has counted too many.
  if (!page || pass->reader->descriptor().version != pass->range.version) {
    MR_COVERAGE("upkeep: a pass over saved rows is abandoned");
    pass->has_failed = true;
    return proceed(pass);
  }
  pass->result.use.add(*page);
  const auto rows_max = static_cast<int64_t>(kv::kTrimRowsMax);
  pass->result.wasted_ns +=
      read_ns * (rows_max - static_cast<int64_t>(page->garbage.size())) / rows_max;
  pass->clears_range &= page->pins.empty() && page->saved_through == pass->range.saved_through;
  pass->next = std::move(page->next);
  if (!page->garbage.empty()) trim(pass, std::move(page->garbage), {});
  proceed(pass);
}

void HistoryPasses::trim(const PassPtr& pass, std::vector<std::string> rows, kv::Revision cleared) {
  ++trims_;
  ++pass->trims;
  const kv::Pin whole{
      .id = 1, .revision = cleared, .start = pass->range.start, .end = pass->range.end};
  host_.write(
      pass->group, kv::encode_pin_command({kv::PinCommand::Action::kTrim, whole, std::move(rows)}),
      host_.executor(0), [this, pass](const host::WriteResult& written) {
        if (is_stopped_) return;
        --trims_;
        --pass->trims;
        pass->has_failed |= !written.status ||
                            written.result.code != static_cast<uint64_t>(kv::ResultCode::kApplied);
        proceed(pass);
      });
}

}  // namespace multiraft::upkeep
