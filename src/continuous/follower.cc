#include "continuous/follower.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "backup/answers.h"
#include "base/crc32c.h"
#include "client/problem.h"
#include "continuous/catalog.h"
#include "continuous/recorder.h"
#include "env/unnamed_file.h"

namespace multiraft::continuous {
namespace {

/// For a location that has lost its identity file.
Result<ClusterId> cluster_of_segments(storage::Storage& storage, ClusterId otherwise) {
  const Result<Catalog> catalog = Catalog::load(storage);
  if (!catalog) return catalog.status();
  for (const auto& [id, segment] : catalog->segments()) {
    if (segment.start) return segment.start->cluster;
  }
  return otherwise;
}

Status check_unused(storage::Storage& storage) {
  Result<storage::Listing> top = storage.list("");
  if (!top) return top.status();
  std::erase(top->directories, "lost+found");
  if (top->files.empty() && top->directories.empty()) return Status::ok();
  return {StatusCode::kAlreadyExists,
          storage.describe("") + " is not empty, and is no continuous backup: it has \"" +
              (top->files.empty() ? top->directories : top->files).front() +
              "\". Choose an empty location"};
}

}  // namespace

Follower::Follower(MakeClients make_clients, storage::Storage& storage, FollowOptions options)
    : make_clients_(std::move(make_clients)),
      storage_(storage),
      options_(std::move(options)),
      clients_(make_clients_()),
      snapshots_(clients_->make(), clients_->environment(), {.is_backup = true}) {}

Status Follower::find_identity(ClusterId cluster, Identity& identity, bool& is_stored) {
  // Another follower may be writing the first files, so the identity is read last.
  const Status unused = check_unused(storage_);
  if (!unused && unused.code() != StatusCode::kAlreadyExists) return unused;
  const auto stored = read_identity(storage_);
  if (!stored) return stored.status();
  is_stored = stored->has_value();
  const uint32_t hash = crc32c(options_.location);
  identity = stored->value_or(
      Identity{cluster, absl::StrCat("backup-", absl::Hex(hash, absl::kZeroPad8))});
  if (!is_stored && !unused) {
    const Result<bool> has_segments = is_continuous(storage_);
    if (!has_segments) return has_segments.status();
    if (!*has_segments) return unused;
    const Result<ClusterId> owner = cluster_of_segments(storage_, cluster);
    if (!owner) return owner.status();
    identity.cluster = *owner;
  }
  if (identity.cluster == cluster) return Status::ok();
  return {StatusCode::kConflict,
          storage_.describe("") + " is the backup of cluster " + to_string(identity.cluster) +
              ", but the endpoints lead to cluster " + to_string(cluster) +
              ". Each cluster needs its own location, and a restored cluster counts as a new one"};
}

backup::Failure Follower::run() {
  env::Environment& env = clients_->environment();
  if (const auto file = env::create_unnamed_file(env, options_.temporary_directory); !file) {
    return Status(StatusCode::kIoError,
                  file.status().message() + ". Set TMPDIR to a directory that can be written");
  }
  const std::unique_ptr<client::Client> client = clients_->make();
  Identity identity;
  bool is_stored = false;
  MR_RETURN_IF_ERROR(retry_while_unavailable(*clients_, options_.log, [&] {
    const Result<ClusterId> cluster = backup::ask_cluster(*client);
    if (client::is_revoked_certificate(cluster.status())) {
      return Status(StatusCode::kInvalidArgument, cluster.status().message());
    }
    return cluster ? find_identity(*cluster, identity, is_stored) : cluster.status();
  }));

  Reporter* reporter = nullptr;
  {
    const MutexLock lock(mutex_);
    reporter_ = std::make_unique<Reporter>(
        *clients_,
        Reporter::Options{identity.name, options_.location,
                          std::clamp(options_.every_ns, env::kSecond, 5 * env::kSecond),
                          options_.max_age_seconds},
        options_.log);
    reporter = reporter_.get();
  }
  for (;;) {
    const std::unique_ptr<backup::Clients> clients = make_clients_();
    std::atomic<bool> is_replaced = false;
    const auto on_lost = [&] {
      is_replaced = true;
      clients->stop();
    };
    if (backup::MaybeFailure failure = reporter->acquire(on_lost)) return *failure;
    backup::Failure end = follow(*reporter, *clients, identity);
    reporter->release();
    if (!is_replaced) return end;
    options_.log("another follower has taken over");
  }
}

backup::Failure Follower::follow(Reporter& reporter, backup::Clients& clients,
                                 const Identity& identity) {
  // Only the active follower writes the identity, so that two with different keys cannot both
  // begin.
  const auto claim_location = [&]() -> Status {
    Identity found;
    bool is_stored = false;
    MR_RETURN_IF_ERROR(find_identity(identity.cluster, found, is_stored));
    if (!is_stored) return storage::write_small(storage_, kIdentityFile, encode(identity));
    if (found == identity) return Status::ok();
    return {StatusCode::kConflict,
            "another follower has begun " + storage_.describe("") + ": run the command again"};
  };
  MR_RETURN_IF_ERROR(retry_while_unavailable(clients, options_.log, claim_location));
  options_.log("following cluster " + to_string(identity.cluster) + " into " +
               storage_.describe("") + " as " + identity.name);
  return Recorder(clients, storage_, snapshots_, reporter, options_, identity).run();
}

void Follower::close() {
  {
    const MutexLock lock(mutex_);
    if (reporter_) reporter_->release();
  }
  snapshots_.close();
}

}  // namespace multiraft::continuous
