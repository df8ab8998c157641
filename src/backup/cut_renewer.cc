#include "backup/cut_renewer.h"

#include <string>
#include <utility>

#include "client/problem.h"

namespace multiraft::backup {

CutRenewer::CutRenewer(client::Client& client, env::Environment& env,
                       const std::vector<KeptRange>& ranges, int64_t pause_ns)
    : client_(client),
      env_(env),
      ranges_(ranges),
      pause_ns_(pause_ns),
      thread_(env.start_executor("renew")) {
  for (size_t i = 0; i < ranges_.size(); ++i) keepers_[ranges_[i].keeper].last_range = i;
  thread_->post([this] { renew_all(); });
}

CutRenewer::~CutRenewer() {
  {
    const MutexLock lock(mutex_);
    first_unread_ = ranges_.size();
  }
  thread_->stop();
}

Status CutRenewer::begin_reading(size_t index) {
  const MutexLock lock(mutex_);
  first_unread_ = index + 1;
  return loss_;
}

void CutRenewer::renew_all() {
  for (auto& [node, keeper] : keepers_) {
    if (keeper.can_renew) renew(keeper);
  }
  thread_->run_at(env_.clock().now() + pause_ns_, [this] { renew_all(); });
}

void CutRenewer::renew(Keeper& keeper) {
  {
    const MutexLock lock(mutex_);
    if (keeper.last_range < first_unread_) return;
  }
  const KeptRange& range = ranges_[keeper.last_range];
  client::Request request;
  request.method = "POST";
  request.target = "/v1/groups/" + to_string(range.group) + "/backup/renew?" + range.query +
                   (keeper.is_forwarded ? "&forward=1" : "");
  request.retry = false;  // One node must not delay the others, and the next round tries again.
  const Result<client::Response> response = client_.call(std::move(request));
  if (response && response->status == 204) return;
  const std::string_view code = response ? client::problem_code(*response) : "";
  if (code == "no_such_path") {
    keeper.can_renew = false;
  } else if (code == "conflict") {
    const MutexLock lock(mutex_);
    if (keeper.last_range < first_unread_) return;  // The download has overtaken this request.
    loss_ = Status(StatusCode::kUnavailable,
                   "node " + to_string(range.keeper) + " no longer keeps the snapshot of range " +
                       to_string(range.group) + ", for example because it has restarted");
  } else {
    // Forwarding needs only one connection, but perhaps only a redirect leads to this node.
    keeper.is_forwarded = !keeper.is_forwarded;
  }
}

}  // namespace multiraft::backup
