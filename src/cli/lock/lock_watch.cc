#include "cli/lock/lock_watch.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

#include "client/access.h"
#include "client/problem.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {

Result<std::unique_ptr<LockWatch>> LockWatch::start(const Session& session, const std::string& key,
                                                    std::optional<std::string> value,
                                                    Events events) {
  std::unique_ptr<env::Environment> env = env::make_posix_environment();
  const Result<client::Access> access = client::prepare_access(*env, session.options().client);
  if (!access) return access.status();
  std::unique_ptr<LockWatch> watch(new LockWatch());
  const std::string query = "?key_base64=" + absl::WebSafeBase64Escape(key) +
                            (session.options().group.empty() ? "" : "&forward=1");
  watch->read_target_ = session.keyspace() + "/kv" + query;
  watch->watch_target_ = session.keyspace() + "/watch" + query;
  watch->value_ = std::move(value);
  watch->events_ = std::move(events);
  watch->env_ = std::move(env);
  watch->thread_ = watch->env_->start_executor("lock-watch");
  watch->thread_->run_and_wait([&] {
    // With these times a read passes over a node that hangs after about a second. A node sends the
    // progress of a watch every 10 s.
    const client::Caller::Times times{env::kSecond, 3 * env::kSecond, 12 * env::kSecond};
    std::vector<env::Address> endpoints = access->endpoints;
    const auto make_caller = [&] {
      return std::make_unique<client::Caller>(*watch->env_, *watch->thread_, endpoints, times,
                                              access->credentials);
    };
    watch->stream_ = make_caller();
    // One reader more than the seconds that a read can take. Each starts at another endpoint.
    for (int64_t ns = 0; ns <= times.call_ns; ns += env::kSecond) {
      watch->readers_.push_back({make_caller()});
      std::rotate(endpoints.begin(), endpoints.begin() + 1, endpoints.end());
    }
    watch->open_stream();
    watch->read_regularly();
  });
  return watch;
}

LockWatch::~LockWatch() {
  thread_->run_and_wait([this] {
    stream_.reset();
    readers_.clear();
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
  if (!events_.on_change) return;
  const auto idle = std::ranges::find(readers_, false, &Reader::is_busy);
  is_read_outdated_ = idle == readers_.end();
  if (is_read_outdated_) return;
  idle->is_busy = true;
  idle->caller->call(make_request("GET", read_target_), nullptr,
                     [this, idle](const Result<client::Response>& response) {
                       idle->is_busy = false;
                       if (events_.on_change) on_read(response);
                       if (is_read_outdated_) thread_->post([this] { read(); });
                     });
}

/// A proxy's 404 or sign-in page says nothing about the key.
void LockWatch::on_read(const Result<client::Response>& response) {
  const std::string_view code = response ? client::problem_code(*response) : "";
  KeyChange change = KeyChange::kNone;
  if (code == "no_such_group") {
    change = KeyChange::kGroupDeleted;
  } else if (code == "no_such_key") {
    if (value_) change = KeyChange::kDeleted;
  } else if (response && response->status == 200 &&
             response->field("Content-Type").starts_with("application/octet-stream")) {
    if (response->body != value_) change = KeyChange::kOverwritten;
  } else if (events_.on_failed_read) {
    events_.on_failed_read();
  }
  if (change != KeyChange::kNone) std::exchange(events_.on_change, nullptr)(change);
}

}  // namespace multiraft::cli
