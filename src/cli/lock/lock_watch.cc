#include "cli/lock/lock_watch.h"

#include <absl/strings/escaping.h>

#include <utility>

#include "client/access.h"
#include "client/problem.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {

Result<std::unique_ptr<LockWatch>> LockWatch::start(const Session& session, const std::string& key,
                                                    std::string value,
                                                    std::function<void()> on_lost) {
  std::unique_ptr<env::Environment> env = env::make_posix_environment();
  const Result<client::Access> access = client::prepare_access(*env, session.options().client);
  if (!access) return access.status();
  std::unique_ptr<LockWatch> watch(new LockWatch());
  const std::string query = "?key_base64=" + absl::WebSafeBase64Escape(key) +
                            (session.options().group.empty() ? "" : "&forward=1");
  watch->read_target_ = session.keyspace() + "/kv" + query;
  watch->watch_target_ = session.keyspace() + "/watch" + query;
  watch->value_ = std::move(value);
  watch->on_lost_ = std::move(on_lost);
  watch->env_ = std::move(env);
  watch->thread_ = watch->env_->start_executor("lock-watch");
  watch->thread_->run_and_wait([&] {
    // With these times a read passes over a node that hangs after about a second. A node sends the
    // progress of a watch every 10 s.
    const client::Caller::Times times{env::kSecond, 3 * env::kSecond, 12 * env::kSecond};
    for (auto* caller : {&watch->stream_, &watch->reader_}) {
      *caller = std::make_unique<client::Caller>(*watch->env_, *watch->thread_, access->endpoints,
                                                 times, access->credentials);
    }
    watch->open_stream();
    watch->read_regularly();
  });
  return watch;
}

LockWatch::~LockWatch() {
  thread_->run_and_wait([this] {
    stream_.reset();
    reader_.reset();
  });
  thread_->stop();
}

void LockWatch::open_stream() {
  if (!stream_) return;
  // The first event shows that the watch is open, so the read after it leaves no gap.
  const auto on_bytes = [this](std::string_view) {
    read();
    return true;
  };
  stream_->call(make_request("GET", watch_target_), on_bytes, [this](Result<client::Response>) {
    thread_->run_at(env_->clock().now() + env::kSecond, [this] { open_stream(); });
  });
}

void LockWatch::read_regularly() {
  read();
  thread_->run_at(env_->clock().now() + env::kSecond, [this] { read_regularly(); });
}

void LockWatch::read() {
  if (!reader_ || !on_lost_) return;
  is_read_outdated_ = std::exchange(is_reading_, true);
  if (is_read_outdated_) return;
  reader_->call(make_request("GET", read_target_), nullptr,
                [this](Result<client::Response> response) {
                  is_reading_ = false;
                  if (response && shows_loss(*response)) std::exchange(on_lost_, nullptr)();
                  if (is_read_outdated_) thread_->post([this] { read(); });
                });
}

/// A proxy's 404 or sign-in page says nothing about the key.
bool LockWatch::shows_loss(const client::Response& response) const {
  const std::string_view code = client::problem_code(response);
  if (code == "no_such_key" || code == "no_such_group") return true;
  return response.status == 200 &&
         response.field("Content-Type").starts_with("application/octet-stream") &&
         response.body != value_;
}

}  // namespace multiraft::cli
