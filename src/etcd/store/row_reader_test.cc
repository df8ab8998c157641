#include "etcd/store/row_reader.h"

#include <atomic>
#include <future>
#include <thread>

#include "admission/testing/callers.h"
#include "env/posix/posix_env.h"
#include "etcd/store/testing/sim_store.h"

namespace multiraft::etcd {
namespace {

/// The worker and the pool are real threads, because a simulation runs each task to its end.
class SlowRowRead : public testing::SimStoreTest {
 protected:
  struct LargeValue {
    static size_t memory_bytes() { return limits::kMiB; }
  };

  ~SlowRowRead() override {
    pool_.stop();
    worker_->stop();
  }

  std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  env::BlockingPool pool_{*env_, "pool", 2};
  std::unique_ptr<env::Executor> worker_ = env_->start_executor("worker");
  admission::Controller admission_{pool_, env_->clock(), {worker_.get()}};
};

// ThreadSanitizer fails this test if the worker touches the result or its charge.
TEST_F(SlowRowRead, WhoseClientHasGone_FailsAtOnce_AndLeavesTheResultToThePool) {
  StoresNode node;
  node.admission = &admission_;
  const auto shared_state = std::make_shared<SharedStoreState>(options_);
  Context context{*env_, *worker_, hosts_.host(0), node, options_, shared_state};
  const auto share =
      std::make_shared<admission::Share>(std::make_shared<admission::Supply>(limits::kMiB),
                                         admission::ShareRule(), admission_.tenants()->anonymous());
  RowReader reader(context, share, nullptr);
  const admission::Account account = admission::testing::new_account();

  // The flag is relaxed so that it does not order the other accesses of the two threads.
  std::atomic<bool> has_failed = false;
  std::promise<StatusCode> code;
  std::future<StatusCode> outcome = code.get_future();
  const auto work = [&](const RowReader::Source&, kv::ReadTier) -> Result<LargeValue> {
    account.end();
    while (!has_failed.load(std::memory_order_relaxed)) std::this_thread::yield();
    return LargeValue();
  };
  worker_->run_and_wait([&] {
    reader.read(account, RowReader::Effort::kPiece, work, [&](const Result<LargeValue>& value) {
      code.set_value(value.status().code());
      has_failed.store(true, std::memory_order_relaxed);
    });
  });

  EXPECT_EQ(outcome.get(), StatusCode::kCancelled);
  pool_.stop();
  worker_->run_and_wait([&] { reader.close(); });
  EXPECT_EQ(shared_state->answers.budget->used(), 0U);
}

}  // namespace
}  // namespace multiraft::etcd
