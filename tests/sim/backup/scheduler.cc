#include "scheduler.h"

#include <sys/mman.h>
#include <ucontext.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::backup_sim {
namespace {

constexpr size_t kStackBytes = size_t{512} << 10;
constexpr size_t kGuardBytes = size_t{64} << 10;
constexpr uint64_t kSwitchesAtOneTimeMax = 1'000'000;

Scheduler* active_scheduler = nullptr;

}  // namespace

struct Scheduler::Thread {
  Thread() = default;
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;
  ~Thread() {
    if (stack != nullptr) munmap(stack, kStackBytes);
  }

  int64_t ready_at_ns = 0;
  const ThreadGroup* group = nullptr;
  const void* awaited = nullptr;
  bool is_woken = false;
  Task body;
  void* stack = nullptr;
  ucontext_t context{};
};

Scheduler::Scheduler(uint64_t seed) : random_(seed) {}
Scheduler::~Scheduler() = default;

Scheduler* Scheduler::active() { return active_scheduler; }

const ThreadGroup* Scheduler::own_group() const { return current_->group; }

void Scheduler::run(Task main) {
  MR_ASSERT(active_scheduler == nullptr);
  current_ = threads_.emplace_back(std::make_unique<Thread>()).get();
  active_scheduler = this;
  main();
  active_scheduler = nullptr;
}

void Scheduler::spawn(const ThreadGroup* group, Task body) {
  if (ended_.empty()) {
    void* const stack =
        mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    MR_ASSERT(stack != MAP_FAILED);
    mprotect(stack, kGuardBytes, PROT_NONE);
    ended_.emplace_back(std::make_unique<Thread>())->stack = stack;
  }
  Thread& thread = *threads_.emplace_back(std::move(ended_.back()));
  ended_.pop_back();
  thread.ready_at_ns = now_ns_;
  thread.group = group;
  thread.body = std::move(body);
  getcontext(&thread.context);
  thread.context.uc_stack = {.ss_sp = thread.stack, .ss_flags = 0, .ss_size = kStackBytes};
  makecontext(&thread.context, enter, 0);
}

void Scheduler::enter() {
  Scheduler& self = *active_scheduler;
  std::exchange(self.current_->body, nullptr)();
  const auto own = std::ranges::find(self.threads_, self.current_, &std::unique_ptr<Thread>::get);
  self.ended_.push_back(std::move(*own));
  self.threads_.erase(own);
  self.current_ = self.choose_next();
  setcontext(&self.current_->context);
}

Scheduler::Thread* Scheduler::choose_next() {
  Thread* next = nullptr;
  int64_t earliest_ns = kNever;
  uint64_t equals = 0;
  for (const std::unique_ptr<Thread>& thread : threads_) {
    int64_t at_ns = std::max(thread->ready_at_ns, now_ns_);
    if (at_ns == kNever || at_ns > earliest_ns) continue;
    if (thread->group != nullptr) at_ns = std::max(at_ns, thread->group->suspended_until_ns);
    if (at_ns > earliest_ns) continue;
    equals = at_ns < earliest_ns ? 1 : equals + 1;
    earliest_ns = at_ns;
    if (equals == 1 || random_.below(equals) == 0) next = thread.get();
  }
  MR_ASSERT_MSG(next != nullptr, "all threads wait for each other");
  switches_at_this_time_ = earliest_ns == now_ns_ ? switches_at_this_time_ + 1 : 0;
  MR_ASSERT_MSG(switches_at_this_time_ < kSwitchesAtOneTimeMax, "a thread never pauses");
  now_ns_ = earliest_ns;
  return next;
}

bool Scheduler::wait(const void* address, int64_t deadline_ns) {
  Thread& own = *current_;
  own.awaited = address;
  own.ready_at_ns = deadline_ns;
  own.is_woken = false;
  current_ = choose_next();
  if (current_ != &own) swapcontext(&own.context, &current_->context);
  own.awaited = nullptr;
  return own.is_woken;
}

void Scheduler::wake(const void* address) {
  for (const std::unique_ptr<Thread>& thread : threads_) {
    if (thread->awaited != address) continue;
    thread->ready_at_ns = now_ns_;
    thread->is_woken = true;
  }
}

}  // namespace multiraft::backup_sim
