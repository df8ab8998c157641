#include "state_dir/init_marker.h"

namespace multiraft::state_dir {
namespace {

constexpr const char* kInitMarkerFile = "/init";

/// A refused join leaves an identity without a cluster, also on a mount point. Damaged files count
/// as state, so that NodeIdentity::open() reports them.
Result<bool> belongs_to_cluster(env::FileSystem& fs, const std::string& state_dir) {
  const Result<bool> has_identity = fs.exists(state_dir + "/node");
  if (!has_identity) return has_identity.status();
  if (!*has_identity) return fs.exists(state_dir + "/log");
  const Result<std::string> bytes = fs.read_file(state_dir + "/node");
  if (!bytes) return bytes.status();
  const Result<SavedIdentity> facts = decode_facts(*bytes);
  return !facts || facts->cluster != ClusterId{};
}

}  // namespace

Status write_init_marker(env::FileSystem& fs, const std::string& state_dir) {
  const Result<bool> is_used = belongs_to_cluster(fs, state_dir);
  if (!is_used) return is_used.status();
  if (*is_used) {
    return {StatusCode::kConflict, "cannot initialize " + state_dir +
                                       ": it has the state of a node. Start that node, or choose "
                                       "an empty directory"};
  }
  MR_RETURN_IF_ERROR(make_durable_directory(fs, state_dir));
  return fs.write_file_atomically(state_dir + kInitMarkerFile, "");
}

Status check_init_marker(env::FileSystem& fs, const std::string& state_dir, FirstStart start,
                         const std::string& init_command) {
  if (start == FirstStart::kHarmless) return Status::ok();
  const Result<bool> is_used = belongs_to_cluster(fs, state_dir);
  if (!is_used || *is_used) return is_used.status();
  const Result<bool> is_marked = fs.exists(state_dir + kInitMarkerFile);
  if (!is_marked || *is_marked) return is_marked.status();
  const std::string why = state_dir + " has no data and is not initialized, so its disk may not " +
                          "be mounted. If the node had data, mount the disk. ";
  if (start == FirstStart::kReplacesDisk) {
    return {StatusCode::kConflict, "cannot act on -replace_lost_disk: " + why +
                                       "If that disk is permanently lost, first " + init_command};
  }
  return {StatusCode::kConflict,
          "cannot create a cluster: " + why + "To create a new cluster, first " + init_command +
              ". To replace a lost disk, do the same, and add -join and -replace_lost_disk"};
}

Status remove_used_init_marker(env::FileSystem& fs, const std::string& state_dir,
                               const SavedIdentity& facts) {
  if (facts.cluster == ClusterId{}) return Status::ok();
  const Status removed = fs.remove(state_dir + kInitMarkerFile);
  return removed.code() == StatusCode::kNotFound ? Status::ok() : removed;
}

}  // namespace multiraft::state_dir
