// The blocking client, which runs its calls on a thread of its own.

#include "multiraft/client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "client/access.h"
#include "client/caller.h"
#include "env/posix/posix_env.h"

namespace multiraft::client {
namespace {

bool same_name(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return std::ranges::equal(a, b, {}, lower, lower);
}

class BlockingClient final : public Client {
 public:
  /// `own_env` is `env`, or null if that belongs to somebody else.
  BlockingClient(env::Environment& env, std::unique_ptr<env::Environment> own_env, Access access,
                 const Options& options)
      : own_env_(std::move(own_env)), thread_(env.start_executor("client")) {
    // At most a year: longer waits would overflow the clock.
    const auto ns = [](int64_t ms) {
      return std::min<int64_t>(ms, 31'536'000'000) * env::kMillisecond;
    };
    const Caller::Times times{ns(options.connect_timeout_ms), ns(options.timeout_ms),
                              ns(options.silence_timeout_ms)};
    thread_->run_and_wait([&] {
      caller_ = std::make_unique<Caller>(env, *thread_, std::move(access.endpoints), times,
                                         std::move(access.credentials));
    });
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
  const std::unique_ptr<env::Environment> own_env_;
  const std::unique_ptr<env::Executor> thread_;
  std::unique_ptr<Caller> caller_;  ///< Used on the thread.
  Mutex mutex_;
  Condition answered_;
  std::optional<Result<Response>> result_ MR_GUARDED_BY(mutex_);
};

}  // namespace

std::string_view Response::field(std::string_view name) const {
  for (const Field& field : fields) {
    if (same_name(field.name, name)) return field.value;
  }
  return {};
}

Result<std::unique_ptr<Client>> Client::create(Options options) {
  std::unique_ptr<env::Environment> own_env = env::make_posix_environment();
  env::Environment& env = *own_env;
  Result<Access> access = prepare_access(env, options);
  if (!access) return access.status();
  return std::unique_ptr<Client>(
      std::make_unique<BlockingClient>(env, std::move(own_env), std::move(*access), options));
}

std::unique_ptr<Client> make_client(env::Environment& env, Access access, const Options& options) {
  return std::make_unique<BlockingClient>(env, nullptr, std::move(access), options);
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
