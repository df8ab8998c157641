#include "kv/rocks/own_threads.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

namespace multiraft::kv {
namespace {

void count_job(void* counter) { ++*static_cast<std::atomic<int>*>(counter); }

TEST(OwnThreads, UnSchedule_RemovesOnlyWaitingJobsWithItsTag_AndTellsThem) {
  std::atomic<int> run = 0;
  std::atomic<int> removed = 0;
  auto env = make_env_with_own_threads();
  const auto fail = [](void*) { ADD_FAILURE() << "a removed job has run"; };
  env->Schedule(fail, &removed, rocksdb::Env::LOW, &removed, count_job);
  env->Schedule(count_job, &run, rocksdb::Env::LOW, &run);
  env->Schedule(fail, &removed, rocksdb::Env::LOW, &removed);
  EXPECT_EQ(env->UnSchedule(&removed, rocksdb::Env::HIGH), 0);
  EXPECT_EQ(env->UnSchedule(&removed, rocksdb::Env::LOW), 2);
  EXPECT_EQ(removed, 1);
  EXPECT_EQ(env->GetThreadPoolQueueLen(rocksdb::Env::LOW), 1U);
  env->IncBackgroundThreadsIfNeeded(1, rocksdb::Env::LOW);
  env.reset();
  EXPECT_EQ(run, 1);
}

TEST(OwnThreads, JobThatWaits_DelaysNeitherOtherPrioritiesNorOtherDatabases) {
  std::promise<void> flushed;
  std::promise<void> compacted;
  const auto await = [](void* promise) {
    static_cast<std::promise<void>*>(promise)->get_future().wait();
  };
  const auto fulfil = [](void* promise) { static_cast<std::promise<void>*>(promise)->set_value(); };
  const auto first = make_env_with_own_threads();
  const auto second = make_env_with_own_threads();
  for (rocksdb::Env* env : {first.get(), second.get()}) {
    env->IncBackgroundThreadsIfNeeded(1, rocksdb::Env::LOW);
    env->IncBackgroundThreadsIfNeeded(1, rocksdb::Env::HIGH);
    EXPECT_EQ(env->GetBackgroundThreads(rocksdb::Env::LOW), 1);
  }
  first->Schedule(await, &flushed, rocksdb::Env::LOW);
  first->Schedule(await, &compacted, rocksdb::Env::LOW);
  first->Schedule(fulfil, &flushed, rocksdb::Env::HIGH);
  second->Schedule(fulfil, &compacted, rocksdb::Env::LOW);
  EXPECT_EQ(rocksdb::Env::Default()->GetBackgroundThreads(rocksdb::Env::HIGH), 0);
}

}  // namespace
}  // namespace multiraft::kv
