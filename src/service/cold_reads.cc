#include "service/cold_reads.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::service {

void ColdReads::get(std::shared_ptr<const kv::KvReader> reader, std::string key, Done done) {
  auto value = std::make_shared<Value>(std::optional<kv::KvValue>());
  Task task = [value, reader = std::move(reader), key = std::move(key)] {
    *value = reader->get(key, kv::ReadTier::kAny);
  };
  run(std::move(task), [value, done = std::move(done)](const Status& status) mutable {
    done(status ? std::move(*value) : Value(status));
  });
}

void ColdReads::run(Task task, Callback<void(Status)> done) {
  auto read =
      std::make_shared<Read>(Read{std::move(task), clock_.now() + timeout_ns_, std::move(done)});
  bool refused = false;
  bool start = false;
  bool watch_begins = false;
  {
    MutexLock lock(mutex_);
    refused = waiting_.size() >= kWaitingMax;
    if (!refused) {
      ++count_;
      waiting_.push_back(read);
      start = tasks_ < kAtOnce;
      if (start) ++tasks_;
      watch_begins = !std::exchange(watching_, true);
    }
  }
  if (refused) {
    MR_COVERAGE("server: cold read refused");
    read->done(
        Status(StatusCode::kOverloaded, "too many reads are waiting for the disk of this node"));
    return;
  }
  if (start) pool_.post(env::BlockingPool::Lane::kUrgent, [this] { run_next(); });
  if (watch_begins) timer_.post([this] { watch(); });
}

void ColdReads::run_next() {
  std::shared_ptr<Read> read;
  {
    MutexLock lock(mutex_);
    if (waiting_.empty()) {  // All have timed out.
      --tasks_;
      return;
    }
    read = std::move(waiting_.front());
    waiting_.pop_front();
    running_.push_back(read);
  }
  read->read();
  Callback<void(Status)> done;
  bool more = false;
  {
    MutexLock lock(mutex_);
    std::erase(running_, read);
    done = std::exchange(read->done, nullptr);
    more = !waiting_.empty();
    if (!more) --tasks_;
  }
  if (done) done(Status::ok());
  if (more) pool_.post(env::BlockingPool::Lane::kUrgent, [this] { run_next(); });
}

/// All reads have the same timeout, so the first to come is the first to expire.
void ColdReads::watch() {
  std::vector<Callback<void(Status)>> late;
  std::optional<env::MonotonicTime> next;
  {
    MutexLock lock(mutex_);
    const env::MonotonicTime now = clock_.now();
    for (const auto& read : running_) {
      if (read->done && read->deadline <= now) late.push_back(std::exchange(read->done, nullptr));
      if (read->done && (!next || read->deadline < *next)) next = read->deadline;
    }
    for (; !waiting_.empty() && waiting_.front()->deadline <= now; waiting_.pop_front()) {
      late.push_back(std::move(waiting_.front()->done));
    }
    if (!waiting_.empty() && (!next || waiting_.front()->deadline < *next)) {
      next = waiting_.front()->deadline;
    }
    watching_ = next.has_value();
  }
  for (Callback<void(Status)>& done : late) {
    MR_COVERAGE("server: cold read given up");
    done(Status(StatusCode::kUnavailable, "the disk of this node did not answer in time"));
  }
  if (next) timer_.run_at(*next, [this] { watch(); });
}

uint64_t ColdReads::count() const {
  MutexLock lock(mutex_);
  return count_;
}

}  // namespace multiraft::service
