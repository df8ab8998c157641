// Many clients watch one key of a running node. Measures how long a change takes to reach all of
// them. bench/watch/run starts the node.
//
//     bench_watch PORT [WATCHERS [CHANGES]]          (9990, 20)

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "env/posix/posix_env.h"
#include "env/posix/process.h"

using namespace multiraft;

namespace {

constexpr int64_t kConnectTimeoutNs = 30 * env::kSecond;
constexpr std::string_view kEvent = "\nevent: put\n";

/// Counts the events of all watchers, on one thread.
class Watchers {
 public:
  Watchers(env::Environment& env, uint16_t port) : env_(env), port_(port) {}

  /// Connects `count` watchers, a few at a time, and waits until all of them are served.
  void start(size_t count) {
    clients_.resize(count);
    executor_->run_and_wait([this] {
      for (int i = 0; i < 64; ++i) connect_next();
    });
    wait_for(watching_, count);
  }
  void stop() {
    executor_->run_and_wait([this] { clients_.clear(); });
    executor_->stop();
  }
  void wait_for_events(size_t count) { wait_for(events_, count); }

 private:
  struct Client {
    std::unique_ptr<env::Stream> stream;
    std::string received;
    char buffer[512];
  };

  void wait_for(const size_t& counter, size_t count) {
    const MutexLock lock(mutex_);
    wanted_ = count;
    while (counter < count) changed_.wait(mutex_);
  }
  /// Wakes the waiting thread only once, because waking it for each event would cost too much.
  void count(size_t& counter) {
    const MutexLock lock(mutex_);
    if (++counter == wanted_) changed_.notify_one();
  }

  void connect_next() {
    if (next_ == clients_.size()) return;
    const size_t number = next_++;
    env_.network().connect(*executor_, {"127.0.0.1", port_}, kConnectTimeoutNs,
                           [this, number](Result<std::unique_ptr<env::Stream>> stream) {
                             if (!stream) {
                               std::fprintf(stderr, "%s\n", stream.status().to_string().c_str());
                               std::exit(1);
                             }
                             clients_[number] = std::make_unique<Client>();
                             clients_[number]->stream = std::move(*stream);
                             ask(*clients_[number]);
                           });
  }
  void ask(Client& client) {
    static constexpr std::string_view kRequest[] = {
        "GET /v1/groups/1/watch?key=watched HTTP/1.1\r\nHost: bench\r\n\r\n"};
    client.stream->write(kRequest, [this, &client](const Status&) { read(client, true); });
  }
  /// Reads the first event, which confirms the watch, or else the next change.
  void read(Client& client, bool first) {
    client.stream->read_some(client.buffer, [this, &client, first](const Result<size_t>& n) {
      if (!n || *n == 0) {
        std::fprintf(stderr, "a watch ended: %s\n", client.received.c_str());
        std::exit(1);
      }
      client.received.append(client.buffer, *n);
      const std::string_view wanted = first ? std::string_view("event: progress") : kEvent;
      const size_t at = client.received.find(wanted);
      if (at != std::string::npos) {
        client.received.erase(0, at + wanted.size());
        count(first ? watching_ : events_);
        if (first) connect_next();
      }
      read(client, first && at == std::string::npos);
    });
  }

  env::Environment& env_;
  const uint16_t port_;
  const std::unique_ptr<env::Executor> executor_ = env_.start_executor("watchers");
  std::vector<std::unique_ptr<Client>> clients_;
  size_t next_ = 0;
  Mutex mutex_;
  Condition changed_;
  size_t wanted_ = 0;
  size_t watching_ = 0;
  size_t events_ = 0;
};

/// Writes the watched key, and waits for the answer.
class Writer {
 public:
  Writer(env::Environment& env, uint16_t port) {
    std::promise<void> connected;
    executor_ = env.start_executor("writer");
    executor_->post([&] {
      env.network().connect(*executor_, {"127.0.0.1", port}, kConnectTimeoutNs,
                            [&](Result<std::unique_ptr<env::Stream>> stream) {
                              if (stream) stream_ = std::move(*stream);
                              connected.set_value();
                            });
    });
    connected.get_future().wait();
  }
  ~Writer() {
    executor_->run_and_wait([this] { stream_.reset(); });
    executor_->stop();
  }
  void put() {
    static constexpr std::string_view kRequest[] = {
        "PUT /v1/groups/1/kv/watched HTTP/1.1\r\nHost: bench\r\nContent-Length: 5\r\n\r\nvalue"};
    std::promise<void> answered;
    executor_->post([&] {
      stream_->write(kRequest, [](const Status&) {});
      stream_->read_some(buffer_, [&](const Result<size_t>&) { answered.set_value(); });
    });
    answered.get_future().wait();
  }

 private:
  std::unique_ptr<env::Executor> executor_;
  std::unique_ptr<env::Stream> stream_;
  char buffer_[4'096];
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fprintf(stderr, "usage: bench_watch PORT [WATCHERS [CHANGES]]\n");
    return 2;
  }
  const auto port = static_cast<uint16_t>(std::atoi(argv[1]));
  const size_t watchers = argc > 2 ? std::strtoul(argv[2], nullptr, 10) : 9'990;
  const size_t changes = argc > 3 ? std::strtoul(argv[3], nullptr, 10) : 20;
  env::raise_open_files_limit();
  const auto env = env::make_posix_environment();
  Writer writer(*env, port);
  Watchers clients(*env, port);
  clients.start(watchers);
  std::vector<double> milliseconds;
  for (size_t i = 1; i <= changes; ++i) {
    const env::MonotonicTime began = env->clock().now();
    writer.put();
    clients.wait_for_events(i * watchers);
    milliseconds.push_back(static_cast<double>(env->clock().now() - began) / 1e6);
  }
  std::sort(milliseconds.begin(), milliseconds.end());
  std::printf("watchers %zu\nchange_to_all_p50_ms %.1f\nchange_to_all_max_ms %.1f\n", watchers,
              milliseconds[milliseconds.size() / 2], milliseconds.back());
  clients.stop();
  return 0;
}
