#include "etcd/store/row_reader.h"

#include "base/assert.h"
#include "service/cold_reads.h"

namespace multiraft::etcd {

void RowReader::enqueue(Effort effort, Job job) {
  queue_of(effort).waiting.push_back(std::move(job));
  start_next(effort);
}

void RowReader::start_next(Effort effort) {
  Queue& queue = queue_of(effort);
  const size_t running_max = effort == Effort::kWhole ? 1 : service::ColdReads::kAtOnce - 1;
  while (queue.running < running_max && !queue.waiting.empty()) {
    Job job = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    if (!job.is_wanted()) continue;
    MR_ASSERT(reader_ != nullptr);
    ++queue.running;
    // `done` holds objects that must be destroyed on the worker, so it stays in `running_`, and the
    // pool gets only its number.
    const uint64_t number = next_number_++;
    running_.emplace(number, std::move(job.done));
    Task read = [reader = reader_, work = std::move(job.run)]() mutable { work(*reader); };
    auto finish = env::posted_to(context_.executor,
                                 if_alive(lifetime_, [this, effort, number](const Status& status) {
                                   MR_ASSERT(queue_of(effort).running > 0);
                                   --queue_of(effort).running;
                                   auto done = running_.extract(number);
                                   MR_ASSERT(!done.empty());
                                   done.mapped()(status);
                                   start_next(effort);
                                 }));
    if (effort != Effort::kWhole) {
      context_.node.cold_reads->run(std::move(read), std::move(finish));
      continue;
    }
    context_.host.pool().post(env::BlockingPool::Lane::kBulk,
                              [read = std::move(read), finish = std::move(finish)]() mutable {
                                read();
                                finish(Status::ok());
                              });
  }
}

void RowReader::close() {
  lifetime_.end();
  others_.waiting.clear();
  whole_.waiting.clear();
  running_.clear();
  reader_.reset();
}

}  // namespace multiraft::etcd
