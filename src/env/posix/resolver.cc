#include "env/posix/resolver.h"

#include <deque>
#include <map>
#include <string>
#include <system_error>
#include <utility>

#include "base/mutex.h"
#include "env/posix/start_thread.h"

namespace multiraft::env {
namespace {

/// Further names wait. Each node has one name, and only a few are looked up at the same time.
constexpr size_t kThreadsMax = 16;
/// Limits the memory for names of nodes that nobody looks up any more.
constexpr size_t kCachedNamesMax = 4096;

}  // namespace

struct Resolver::State {
  State(LookUp f, StartThread g) : look_up(std::move(f)), start_thread(std::move(g)) {}

  /// False if no thread looks it up, because there can be no more threads.
  static bool start(const std::shared_ptr<State>& state, const Address& address)
      MR_REQUIRES(state->mutex);
  static void run(const std::shared_ptr<State>& state);

  struct Name {
    std::vector<SocketAddress> found;  ///< From the last successful look-up.
    bool wanted = false;               ///< Being looked up, or waiting for a thread.
    std::vector<Callback<void(Answer)>> waiting;
  };

  const LookUp look_up;
  const StartThread start_thread;
  Mutex mutex;
  std::map<std::string, Name> names MR_GUARDED_BY(mutex);
  std::deque<Address> queue MR_GUARDED_BY(mutex);
  size_t threads MR_GUARDED_BY(mutex) = 0;
};

Resolver::Resolver(LookUp look_up, StartThread start_thread)
    : state_(std::make_shared<State>(std::move(look_up), std::move(start_thread))) {}

Resolver::~Resolver() {
  std::map<std::string, State::Name> dropped;
  MutexLock lock(state_->mutex);
  state_->queue.clear();
  dropped.swap(state_->names);
}

void Resolver::start_detached(std::function<void()> run) {
  start_thread("mr-resolver", std::move(run)).detach();
}

void Resolver::find(const Address& address, Callback<void(Answer)> found) {
  std::vector<SocketAddress> known;
  {
    MutexLock lock(state_->mutex);
    if (state_->names.size() >= kCachedNamesMax) {
      std::erase_if(state_->names, [](const auto& name) { return !name.second.wanted; });
    }
    State::Name& name = state_->names[address.to_string()];
    known = name.found;
    if (!name.wanted) name.wanted = State::start(state_, address);
    if (known.empty() && name.wanted) {
      name.waiting.push_back(std::move(found));
      return;
    }
  }
  if (known.empty()) {
    return found(Status(StatusCode::kOverloaded,
                        "cannot resolve " + address.host + ": no more threads can be started"));
  }
  found(std::move(known));
}

bool Resolver::State::start(const std::shared_ptr<State>& state, const Address& address) {
  state->queue.push_back(address);
  if (state->threads >= kThreadsMax) return true;
  try {
    state->start_thread([state] { run(state); });
  } catch (const std::system_error&) {
    // A container may limit the number of threads. If there are others, they take this name later.
    if (state->threads > 0) return true;
    state->queue.pop_back();
    return false;
  }
  ++state->threads;
  return true;
}

void Resolver::State::run(const std::shared_ptr<State>& state) {
  for (;;) {
    Address next;
    {
      MutexLock lock(state->mutex);
      if (state->queue.empty()) {
        --state->threads;
        return;
      }
      next = std::move(state->queue.front());
      state->queue.pop_front();
    }
    const Answer answer = state->look_up(next);
    std::vector<Callback<void(Answer)>> waiting;
    {
      MutexLock lock(state->mutex);
      const auto name = state->names.find(next.to_string());
      if (name == state->names.end()) continue;  // The resolver is gone.
      name->second.wanted = false;
      if (answer) name->second.found = *answer;
      waiting.swap(name->second.waiting);
    }
    for (Callback<void(Answer)>& found : waiting) found(answer);
  }
}

}  // namespace multiraft::env
