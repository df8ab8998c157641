// The command bench measures a cluster under load: many connections, each with one request at a
// time.

#include <cmath>
#include <future>
#include <map>
#include <memory>
#include <utility>

#include "base/histogram.h"
#include "base/prng.h"
#include "cli/session.h"
#include "client/access.h"
#include "client/api/cluster.h"
#include "client/api/keys.h"
#include "client/caller.h"

namespace multiraft::cli {
namespace {

struct BenchOptions {
  bool writes = true;  ///< False: reads.
  /// Each write names the last version of its key, and succeeds only if nobody wrote in between.
  /// Each connection has its own keys.
  bool conditional = false;
  size_t connections = 0;  ///< They are spread over the endpoints.
  uint64_t seconds = 0;
  size_t value_bytes = 0;
  uint64_t keys = 0;  ///< Random keys "bench/0", "bench/1" ...
};

struct BenchReport {
  Histogram latency_ns;  ///< For successful requests.
  uint64_t failed = 0;
  std::string last_failure;  ///< The reason of the last one.
  int64_t elapsed_ns = 0;
};

/// All connections run on one thread, which also shows the progress once per second.
class Bench {
 public:
  Bench(Session& session, const BenchOptions& options)
      : session_(session),
        options_(options),
        env_(session.environment()),
        thread_(env_.start_executor("bench")),
        random_(env_.random_u64()),
        value_(options.value_bytes, 'x') {
    thread_->run_and_wait([&] {
      started_ = env_.clock().now();
      end_ = started_ + static_cast<int64_t>(options_.seconds) * env::kSecond;
      clients_.resize(options_.connections);
      running_ = clients_.size();
      for (size_t i = 0; i < clients_.size(); ++i) {
        client::Access access = session.access();
        access.endpoints = {access.endpoints[i % access.endpoints.size()]};
        clients_[i].caller = std::make_unique<client::Caller>(env_, *thread_, std::move(access),
                                                              client::Caller::Times());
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
    const std::string name = "bench/" + std::to_string(key);
    client::Request request = options_.writes
                                  ? client_api::put_value(session_.group(), name, value_).request
                                  : client_api::get_value(session_.group(), name).request;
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
      session_.show_progress(std::to_string((env_.clock().now() - started_) / env::kSecond) +
                             " of " + std::to_string(options_.seconds) +
                             " s: " + std::to_string(report_.latency_ns.count()) + " requests");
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
    report_.last_failure = describe_failure(response);
  }

  void finish() {
    if (--running_ == 0) all_ended_.set_value();
  }

  Session& session_;
  const BenchOptions options_;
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

/// Reads a numeric option. If it is out of bounds, complains and returns nullopt.
std::optional<uint64_t> number_option(Session& session, const Arguments& arguments,
                                      std::string_view name, uint64_t otherwise, uint64_t max) {
  if (!arguments.has(name)) return otherwise;
  const auto number = parse_number(arguments.text(name));
  if (number && *number > 0 && *number <= max) return number;
  session.complain("--" + std::string(name) + " must be a number from 1 to " + std::to_string(max));
  return std::nullopt;
}

double milliseconds(uint64_t ns) {
  return std::round(static_cast<double>(ns) / 1e4) / 100;  // Two digits are enough.
}

Exit check_keys_are_unused(Session& session) {
  bool has_keys = false;
  std::string token;
  do {
    auto page = session.read(client_api::scan_keys(session.group())
                                 .with_parameter("limit", "1")
                                 .with_parameter("keys_only", "true")
                                 .with_key("prefix", "bench/")
                                 .with_parameter("page_token", token));
    if (!page) return page.exit;
    has_keys = !page->items->empty();
    token = page->next_page_token.value_or("");
  } while (!has_keys && !token.empty());
  if (!has_keys) return Exit::kOk;
  return session.fail(Exit::kPrecondition,
                      "keys below bench/ exist, so nothing was written. If they are from an "
                      "earlier benchmark, add --overwrite");
}

Exit check_target(Session& session, const Arguments& arguments) {
  const Answer alive = session.read(client_api::get_livez());
  return !alive || arguments.has("overwrite") ? alive.exit : check_keys_are_unused(session);
}

Exit bench(Session& session, const Arguments& arguments, bool writes) {
  const auto connections = number_option(session, arguments, "connections", 64, 10'000);
  const auto seconds = number_option(session, arguments, "seconds", 10, 86'400);
  const auto value_bytes = number_option(session, arguments, "value-bytes", 128, 8 << 20);
  const auto keys = number_option(session, arguments, "keys", 100'000, UINT64_MAX);
  if (!connections || !seconds || !value_bytes || !keys) return Exit::kUsage;
  if (const Exit exit = writes ? check_target(session, arguments) : Exit::kOk; exit != Exit::kOk)
    return exit;

  const BenchOptions options{
      writes, arguments.has("conditional"), *connections, *seconds, *value_bytes, *keys};
  const BenchReport report = Bench(session, options).wait();
  session.show_progress("");

  const Histogram& latency = report.latency_ns;
  const double elapsed_s = static_cast<double>(report.elapsed_ns) / 1e9;
  session.show_card({{"requests", "requests"},
                     {"failed", "failed"},
                     {"per second", "per_second"},
                     {"p50 ms", "p50_ms"},
                     {"p99 ms", "p99_ms"},
                     {"p99.9 ms", "p999_ms"},
                     {"max ms", "max_ms"}},
                    json::object{{"requests", latency.count()},
                                 {"failed", report.failed},
                                 {"per_second", std::round(static_cast<double>(latency.count()) /
                                                           std::max(elapsed_s, 1e-9))},
                                 {"p50_ms", milliseconds(latency.percentile(50))},
                                 {"p99_ms", milliseconds(latency.percentile(99))},
                                 {"p999_ms", milliseconds(latency.percentile(99.9))},
                                 {"max_ms", milliseconds(latency.max())}});
  if (report.failed == 0) return Exit::kOk;
  return session.fail(Exit::kFailure, "last failure: " + report.last_failure);
}

Exit run_bench_put(Session& session, const Arguments& arguments) {
  return bench(session, arguments, true);
}
Exit run_bench_get(Session& session, const Arguments& arguments) {
  return bench(session, arguments, false);
}

}  // namespace

std::vector<Command> bench_commands() {
  const OptionSpec conditional = {
      "conditional", "", "each write requires that its key has not changed since (If-Match)"};
  const std::vector<OptionSpec> load = {
      {"connections", "N", "number of connections, each with one request at a time (default: 64)"},
      {"seconds", "SECONDS", "duration (10)"},
      {"value-bytes", "SIZE",
       "size of a value, in bytes or with a unit such as KiB (default: 128)"},
      {"keys", "N", "number of different keys, all below \"bench/\" (default: 100000)"},
  };
  std::vector<OptionSpec> writes = load;
  writes.push_back(conditional);
  writes.push_back({"overwrite", "", "run although keys below \"bench/\" exist, and replace them"});
  return {
      {"bench put",
       "Measures writes, sent as fast as the cluster accepts them.",
       {},
       writes,
       run_bench_put,
       kShowsGroup | kChanges},
      {"bench get",
       "Measures reads, sent as fast as the cluster serves them.",
       {},
       load,
       run_bench_get,
       kShowsGroup,
       {needs("value-bytes", {}, "it reads the values that bench put has written")}},
  };
}

}  // namespace multiraft::cli
