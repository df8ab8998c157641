// The blocking client, which runs its calls on a thread of its own.

#include "multiraft/client.h"

#include <algorithm>
#include <exception>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "client/access.h"
#include "client/caller.h"
#include "client/fields.h"
#include "env/posix/host_process.h"
#include "env/posix/posix_env.h"
#include "env/posix/process.h"

namespace multiraft::client {
namespace {

class BlockingClient final : public Client {
 public:
  BlockingClient(env::Environment& env, Access access, const Options& options)
      : thread_(env.start_executor("client")) {
    // At most a year: longer waits would overflow the clock.
    const auto ns = [](int64_t ms) {
      return std::min<int64_t>(ms, 31'536'000'000) * env::kMillisecond;
    };
    const Caller::Times times{ns(options.connect_timeout_ms), ns(options.timeout_ms),
                              ns(options.silence_timeout_ms)};
    thread_->run_and_wait(
        [&] { caller_ = std::make_unique<Caller>(env, *thread_, std::move(access), times); });
  }
  ~BlockingClient() override {
    thread_->run_and_wait([this] { caller_.reset(); });
    thread_->stop();
  }

  Result<Response> call(Request request, BodySink sink) override {
    thread_->post([&] {
      caller_->call(std::move(request), std::move(sink), [this](Result<Response> result) {
        MutexLock lock(mutex_);
        result_ = std::move(result);
        answered_.notify_one();
      });
    });
    MutexLock lock(mutex_);
    while (!result_) answered_.wait(mutex_);
    Result<Response> result = std::move(*result_);
    result_.reset();
    return result;
  }

 private:
  const std::unique_ptr<env::Executor> thread_;
  std::unique_ptr<Caller> caller_;  ///< Used on the thread.
  Mutex mutex_;
  Condition answered_;
  std::optional<Result<Response>> result_ MR_GUARDED_BY(mutex_);
};

/// Wraps the functions of a caller, which run on the client's thread. An exception ends the call,
/// and is stored in `thrown`.
void catch_exceptions(Request& request, BodySink& sink, std::exception_ptr& thrown) {
  if (request.on_stream) {
    request.on_stream = [&thrown, on_stream = std::move(request.on_stream)](const Response& head) {
      try {
        on_stream(head);
      } catch (...) {
        thrown = std::current_exception();
      }
    };
  }
  if (!sink) return;
  sink = [&thrown, receive = std::move(sink)](std::string_view bytes) mutable {
    try {
      return !thrown && receive(bytes);
    } catch (...) {
      thrown = std::current_exception();
      return false;
    }
  };
}

/// A client with an environment of its own, which it replaces in a forked child.
class StandaloneClient final : public Client {
 public:
  explicit StandaloneClient(Options options) : options_(std::move(options)) {}
  ~StandaloneClient() override { forget_parent(); }

  Status start() {
    auto process = std::make_unique<ProcessState>();
    Result<Access> access = prepare_access(*process->env, options_);
    if (!access) return access.status();
    access->names = std::make_shared<HostNames>();
    process->cluster = access->cluster;
    if (!cluster_id_.empty()) process->cluster->accept(cluster_id_, {}, {});
    process->client = make_client(*process->env, std::move(*access), options_);
    process_ = std::move(process);
    return Status::ok();
  }

  Result<Response> call(Request request, BodySink sink) override {
    forget_parent();
    if (const Status started = process_ ? Status::ok() : start(); !started) {
      return Status(StatusCode::kUnavailable,
                    "cannot continue after a fork: " + started.message() +
                        "; correct that, or create a new client in this process");
    }
    std::exception_ptr thrown;
    catch_exceptions(request, sink, thrown);
    Result<Response> response = process_->client->call(std::move(request), std::move(sink));
    if (cluster_id_.empty()) cluster_id_ = process_->cluster->id();
    if (thrown) std::rethrow_exception(thrown);
    return response;
  }

 private:
  struct ProcessState {
    int64_t owner = env::process_id();
    std::unique_ptr<env::Environment> env = env::make_posix_environment();
    std::shared_ptr<ClusterPin> cluster;
    std::unique_ptr<Client> client;
  };

  /// A child must not even destroy its parent's state. The thread does not exist here, a mutex may
  /// be locked, and closing a stream would change the parent's poller and end its TLS session.
  void forget_parent() {
    if (process_ && process_->owner != env::process_id()) {
      [[maybe_unused]] const ProcessState* const leaked = process_.release();
    }
  }

  const Options options_;
  std::string cluster_id_;  ///< A copy that a child can read without a mutex.
  std::unique_ptr<ProcessState> process_;
};

}  // namespace

std::string_view Response::field(std::string_view name) const {
  for (const Field& field : fields) {
    if (has_name(field, name)) return field.value;
  }
  return {};
}

Result<std::unique_ptr<Client>> Client::create(Options options) {
  env::enter_host_process();
  for (std::string* path :
       {&options.ca_file, &options.cert_file, &options.key_file, &options.token_file}) {
    MR_RETURN_IF_ERROR(env::make_absolute(*path));
  }
  auto client = std::make_unique<StandaloneClient>(std::move(options));
  MR_RETURN_IF_ERROR(client->start());
  return std::unique_ptr<Client>(std::move(client));
}

std::unique_ptr<Client> make_client(env::Environment& env, Access access, const Options& options) {
  return std::make_unique<BlockingClient>(env, std::move(access), options);
}

std::string percent_encode(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool unreserved = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                            (c >= '0' && c <= '9') ||
                            std::string_view("-._~").find(c) != std::string_view::npos;
    if (unreserved) {
      out += c;
    } else {
      out += '%';
      out += kHex[byte >> 4];
      out += kHex[byte & 15];
    }
  }
  return out;
}

}  // namespace multiraft::client
