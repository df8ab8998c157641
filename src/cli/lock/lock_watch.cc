#include "cli/lock/lock_watch.h"

#include <algorithm>
#include <utility>

#include "base/base64.h"
#include "client/access.h"
#include "client/api/keys.h"
#include "client/problem.h"

namespace multiraft::cli {

LockWatch::LockWatch(const Session& session, const std::string& key,
                     std::optional<std::string> value, Events events)
    : value_(std::move(value)),
      events_(std::move(events)),
      env_(session.environment()),
      thread_(env_.start_executor("lock-watch")) {
  const char* const forward = session.group().empty() ? "" : "1";
  read_ = client_api::get_value(session.group(), key).with_parameter("forward", forward).request;
  watch_ = client_api::watch_keys(session.group())
               .with_parameter("key_base64", encode_base64(key, Base64::kUrl))
               .with_parameter("forward", forward)
               .request;
  thread_->run_and_wait([&] { start(session.access()); });
}

void LockWatch::start(client::Access access) {
  // With these times a read passes over a node that hangs within a second. A node sends the
  // progress of a watch every 10 s.
  const client::Caller::Times times{env::kSecond, 3 * env::kSecond, 12 * env::kSecond};
  stream_ = std::make_unique<client::Caller>(env_, *thread_, access, times);
  // The reads are the lasting load of a lock, so not all holders should send them to one node.
  std::vector<env::Address>& endpoints = access.endpoints;
  const uint64_t first = access.cluster->id().empty() ? 0 : env_.random_u64() % endpoints.size();
  std::rotate(endpoints.begin(), endpoints.begin() + static_cast<ptrdiff_t>(first),
              endpoints.end());
  // One reader more than the seconds that a read can take. Each starts at another endpoint.
  for (int64_t ns = 0; ns <= times.call_ns; ns += env::kSecond) {
    readers_.push_back({std::make_unique<client::Caller>(env_, *thread_, access, times)});
    std::rotate(endpoints.begin(), endpoints.begin() + 1, endpoints.end());
  }
  open_stream();
  read_regularly();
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
  stream_->call(watch_, on_bytes, [this](Result<client::Response>) {
    thread_->run_at(env_.clock().now() + env::kSecond, [this] { open_stream(); });
  });
}

void LockWatch::read_regularly() {
  read();
  thread_->run_at(env_.clock().now() + env::kSecond, [this] { read_regularly(); });
}

void LockWatch::read() {
  if (!events_.on_change) return;
  const auto idle = std::ranges::find(readers_, false, &Reader::is_busy);
  is_read_outdated_ = idle == readers_.end();
  if (is_read_outdated_) return;
  idle->is_busy = true;
  idle->caller->call(read_, nullptr, [this, idle](const Result<client::Response>& response) {
    idle->is_busy = false;
    if (events_.on_change) on_read(response);
    if (is_read_outdated_) thread_->post([this] { read(); });
  });
}

/// A proxy's 404 or sign-in page says nothing about the key.
void LockWatch::on_read(const Result<client::Response>& response) {
  const std::string_view code = response ? client::problem_code(*response) : "";
  KeyChange change = KeyChange::kNone;
  if (response.status().code() == StatusCode::kWrongNode) {
    change = KeyChange::kClusterReplaced;
  } else if (code == "no_such_group") {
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
