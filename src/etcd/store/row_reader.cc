#include "etcd/store/row_reader.h"

#include "base/assert.h"

#include <algorithm>

namespace multiraft::etcd {

RowReader::RowReader(Context& context, std::shared_ptr<admission::Share> memory,
                     std::shared_ptr<const kv::KvReader> reader)
    : context_(context),
      scheduler_(context.node.admission->scheduler_of(context.executor)),
      own_account_(std::move(memory), {kWaitNs}),
      reader_(std::move(reader)) {}

// A response does not count its first megabytes itself, so that one key can always be read. But the
// pool may produce thousands of such responses before the worker takes the first.
Result<admission::Charge> RowReader::charge_waiting(const std::shared_ptr<MemoryBudget>& budget,
                                                    size_t bytes) {
  constexpr size_t kFreeBytes = 16 * limits::kKiB;
  // The pool runs a stopped read again, even if that has just got its result.
  if (!admission::Meter::count(0)) return admission::nobody_waits();
  const bool is_charged_already = bytes > 2 * mvcc::AnswerMemory::kFreeBytes;
  if (bytes <= kFreeBytes || is_charged_already || !budget) return admission::Charge();
  admission::Charge charge =
      MemoryCharge::take(budget, std::min(bytes, mvcc::AnswerMemory::kFreeBytes));
  if (!charge) return admission::no_memory();
  return charge;
}

uint64_t RowReader::keep(Job job) {
  kept_.emplace(next_number_, std::move(job));
  return next_number_++;
}

RowReader::Job RowReader::take(uint64_t number) {
  auto kept = kept_.extract(number);
  MR_ASSERT(!kept.empty());
  return std::move(kept.mapped());
}

void RowReader::wait_for_turn(Effort effort, Job job) {
  admission::Account account = job.account;
  scheduler_.enqueue(
      std::move(account),
      effort == Effort::kOneKey ? admission::Size::kSmall : admission::Size::kLarge,
      if_alive(lifetime_, [this, number = keep(std::move(job))](const Status& status) {
        Job next = take(number);
        if (!status || next.run(reader_, kv::ReadTier::kCached)) return next.done(status);
        run_on_pool(std::move(next));
      }));
}

void RowReader::run_on_pool(Job job) {
  admission::Account account = job.account;
  const bool is_piece = job.is_piece;
  Task read = [reader = reader_, work = std::move(job.run)]() mutable {
    work(reader, kv::ReadTier::kAny);
  };
  auto finish = if_alive(lifetime_, [this, number = keep(std::move(job))](const Status& status) {
    take(number).done(status);
  });
  context_.node.admission->read_pool().run(std::move(account), std::move(read),
                                           env::posted_to(context_.executor, std::move(finish)),
                                           is_piece);
}

void RowReader::start_whole() {
  std::erase_if(whole_, [](const Job& job) { return job.account.has_ended(); });
  if (whole_.empty() || std::exchange(is_reading_whole_, true)) return;
  Job job = std::move(whole_.front());
  whole_.pop_front();
  Task read = [account = job.account, reader = reader_, work = std::move(job.run)]() mutable {
    const auto is_wanted = [&](admission::Cost) { return !account.has_ended(); };
    const admission::Meter meter(is_wanted);
    work(reader, kv::ReadTier::kAny);
  };
  auto finish =
      env::posted_to(context_.executor, if_alive(lifetime_, [this, number = keep(std::move(job))] {
                       is_reading_whole_ = false;
                       take(number).done(Status::ok());
                       start_whole();
                     }));
  context_.host.pool().post(env::BlockingPool::Lane::kBulk,
                            [read = std::move(read), finish = std::move(finish)]() mutable {
                              read();
                              finish();
                            });
}

void RowReader::close() {
  lifetime_.end();
  own_account_.end();
  whole_.clear();
  kept_.clear();
  reader_.reset();
}

}  // namespace multiraft::etcd
