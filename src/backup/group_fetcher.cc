#include "backup/group_fetcher.h"

#include <memory>
#include <utility>

#include "client/api/groups.h"

namespace multiraft::backup {
namespace {

/// Each may take as long as a call.
constexpr int kDownloadAttempts = 5;
constexpr int64_t kBusyPauseNs = 500 * env::kMillisecond;

}  // namespace

NodeId GroupFetcher::begin_download(const std::vector<NodeId>& voters, NodeId last) {
  const MutexLock lock(mutex_);
  NodeId best;
  for (const NodeId node : voters) {
    if (!nodes_.reaches(node)) continue;
    if (!best || best == last || (node != last && downloads_[node] < downloads_[best])) best = node;
  }
  ++downloads_[best].first;
  ++downloads_[best].second;
  return best;
}

GroupFetcher::Attempt GroupFetcher::download(const Order& order, NodeId& last_node,
                                             storage::Spool* spool, StateReader& reader) {
  client::Request request = client_api::download_group(to_string(order.group))
                                .with_parameter("snapshot", order.snapshot)
                                .with_parameter("locked", order.skips_locks ? "skip" : "")
                                .with_parameter("forward", asks_for_forwarding_ ? "1" : "")
                                .request;
  Attempt attempt;
  last_node = begin_download(order.voters, last_node);
  attempt.response = nodes_.call(last_node, std::move(request), [&](std::string_view bytes) {
    if (spool != nullptr) attempt.written = spool->append(bytes);
    attempt.taken = reader.append(bytes);
    attempt.bytes += bytes.size();
    bytes_received_ += bytes.size();
    if (order.meter != nullptr) order.meter->add_bytes(bytes.size());
    return attempt.written.is_ok() && attempt.taken.is_ok();
  });
  const MutexLock lock(mutex_);
  --downloads_[last_node].first;
  return attempt;
}

Result<bool> GroupFetcher::fetch(const Order& order, StateReader& reader) {
  Status last;
  Status spool_obstacle;
  NodeId node;
  for (int failures = 0; failures < kDownloadAttempts;) {
    std::unique_ptr<storage::FileWriter> file;
    std::unique_ptr<storage::Spool> spool;
    if (!order.name.empty()) {
      auto created = writer_.create(order.name);
      if (!created) return created.status();
      file = std::move(*created);
      spool = std::make_unique<storage::Spool>(clients_.environment(), spooling_, *file);
    }
    reader = StateReader();
    const bool was_forwarded = asks_for_forwarding_;
    const uint64_t received_before = bytes_received_;
    const Attempt attempt = download(order, node, spool.get(), reader);
    MR_RETURN_IF_ERROR(attempt.written);
    MR_RETURN_IF_ERROR(clients_.check_running());
    const Result<client::Response>& response = attempt.response;
    if (response && response->status != 200) {
      if (client_api::has_code(response, "no_such_group")) return false;
      // A node sends only a few backups at once, and the others of this command are moving.
      if (response->status == 429 && bytes_received_ != received_before) {
        MR_RETURN_IF_ERROR(clients_.pause(kBusyPauseNs));
        continue;
      }
      if (client_api::is_history_gone(response)) has_snapshot_expired_ = true;
      if (response->status != 421 || was_forwarded) return client_api::status_of(response);
      asks_for_forwarding_ = true;
      continue;
    }
    // Perhaps the members cannot be reached from here, but only the node that names them.
    if (!response && attempt.bytes == 0) asks_for_forwarding_ = true;
    last = response ? attempt.taken : response.status();
    if (last) last = reader.finish();
    if (!last) {
      ++failures;  // The connection has broken, or bytes have changed on the way.
      if (spool) spool_obstacle = spool->obstacle();
      continue;
    }
    if (reader.summary().header.group != order.group) {
      return Status(StatusCode::kInternal, response->endpoint + " has sent another group");
    }
    if (!file) return true;
    MR_RETURN_IF_ERROR(spool->drain());
    MR_RETURN_IF_ERROR(writer_.commit(*file));
    return true;
  }
  if (!spool_obstacle) {
    return Status(last.code(), last.message() +
                                   ". The storage is too slow for the node, and the group cannot "
                                   "wait in a temporary file: " +
                                   spool_obstacle.message() +
                                   ". Set TMPDIR to a directory with enough free space");
  }
  return Status(last.code(), last.message() +
                                 ". If that node is up, it may still be waiting for the group: "
                                 "raise --timeout to get its reason, or read its log");
}

}  // namespace multiraft::backup
