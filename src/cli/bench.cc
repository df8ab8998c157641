#include "cli/bench.h"

#include <future>
#include <map>
#include <memory>
#include <utility>

#include "base/prng.h"
#include "client/access.h"
#include "client/caller.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {
namespace {

/// All connections run on one thread.
class Bench {
 public:
  Bench(const BenchOptions& options, env::Environment& env, const client::Access& access)
      : options_(options),
        env_(env),
        thread_(env_.start_executor("bench")),
        random_(env_.random_u64()),
        value_(options.value_bytes, 'x') {
    thread_->run_and_wait([&] {
      started_ = env_.clock().now();
      end_ = started_ + options_.duration_ns;
      clients_.resize(options_.connections);
      running_ = clients_.size();
      for (size_t i = 0; i < clients_.size(); ++i) {
        clients_[i].caller = std::make_unique<client::Caller>(
            env_, *thread_, std::vector{access.endpoints[i % access.endpoints.size()]},
            client::Caller::Times(), access.credentials);
        next(i);
      }
      report_later();
    });
  }
  ~Bench() {
    thread_->run_and_wait([this] { clients_.clear(); });
    thread_->stop();
  }

  BenchReport wait() {
    all_ended_.get_future().wait();
    thread_->run_and_wait([this] { report_.elapsed_ns = env_.clock().now() - started_; });
    return std::move(report_);
  }

 private:
  struct Client {
    std::unique_ptr<client::Caller> caller;
    std::map<uint64_t, std::string> etags;  ///< ETags of its keys, for conditional writes.
  };

  static void note_etag(std::map<uint64_t, std::string>& etags, uint64_t key,
                        std::string_view etag) {
    if (etag.empty()) {
      etags.erase(key);
    } else {
      etags[key] = etag;
    }
  }

  uint64_t draw_key(size_t number) {
    const uint64_t key = random_.next() % options_.keys;
    if (!options_.conditional) return key;
    // The next key that belongs to this client. It may be above the last key, which does no harm.
    return key - key % clients_.size() + number;
  }

  void next(size_t number) {
    Client& client = clients_[number];
    const env::MonotonicTime start = env_.clock().now();
    if (start >= end_) return finish();
    const uint64_t key = draw_key(number);
    client::Request request;
    request.method = options_.writes ? "PUT" : "GET";
    request.target = options_.keyspace + "/kv/bench%2F" + std::to_string(key);
    if (options_.writes) request.body = value_;
    if (const auto etag = client.etags.find(key); etag != client.etags.end()) {
      request.fields.push_back({"If-Match", etag->second});
    }
    request.retry = false;
    client.caller->call(std::move(request), nullptr,
                        [this, number, key, start](Result<client::Response> response) {
                          record(start, response);
                          if (options_.conditional && response) {
                            note_etag(clients_[number].etags, key, response->field("ETag"));
                          }
                          // Its caller is still on the stack.
                          thread_->post([this, number] { next(number); });
                        });
  }

  void report_later() {
    thread_->run_at(env_.clock().now() + env::kSecond, [this] {
      if (running_ == 0) return;
      options_.on_progress(env_.clock().now() - started_, report_.latency_ns.count());
      report_later();
    });
  }

  /// For a read, "there is no such key" is an answer, too; "there is no such group" is not.
  bool is_success(const client::Response& response) const {
    if (response.status / 100 == 2) return true;
    return !options_.writes && response.status == 404 &&
           response.body.find("\"no_such_key\"") != std::string::npos;
  }

  void record(env::MonotonicTime start, const Result<client::Response>& response) {
    if (response && is_success(*response)) {
      report_.latency_ns.record(static_cast<uint64_t>(env_.clock().now() - start));
      return;
    }
    ++report_.failed;
    report_.last_failure =
        response ? "status " + std::to_string(response->status) + " from " + response->endpoint
                 : response.status().message();
  }

  void finish() {
    if (--running_ == 0) all_ended_.set_value();
  }

  const BenchOptions& options_;
  env::Environment& env_;
  const std::unique_ptr<env::Executor> thread_;
  std::promise<void> all_ended_;
  // -- Used on the thread only.
  Prng random_;
  const std::string value_;
  env::MonotonicTime started_;
  env::MonotonicTime end_;
  std::vector<Client> clients_;
  size_t running_ = 0;
  BenchReport report_;
};

}  // namespace

Result<BenchReport> run_bench(const BenchOptions& options) {
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  const Result<client::Access> access = client::prepare_access(*env, options.client);
  if (!access) return access.status();
  return Bench(options, *env, *access).wait();
}

}  // namespace multiraft::cli
