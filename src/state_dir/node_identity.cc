#include "state_dir/node_identity.h"

#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "state_dir/repair.h"

namespace multiraft::state_dir {
namespace {

constexpr uint64_t kMagic = 0x45444f4e54464d52;  // "RMFTNODE"
constexpr uint32_t kVersion = 3;
constexpr size_t kChecksumBytes = 4;
/// Has the id of the cluster in which the node was last started without -force_new_cluster.
constexpr const char* kRearmedFile = "/rearmed";

Status corrupt(const std::string& why) { return Status(StatusCode::kCorruption, why); }

/// The fields that follow the phase.
template <class Io, MaybeConst<SavedIdentity> T>
void identity_fields(Io io, T& facts) {
  io(facts.cluster, facts.node, facts.uuid, facts.serial_floor, facts.boot_count,
     facts.cluster_version, facts.registry_floor, facts.former_cluster);
}

/// A random number other than 0, which means "none".
uint64_t draw(env::Environment& env) {
  for (;;) {
    if (const uint64_t value = env.random_u64()) return value;
  }
}

std::string parent_of(const std::string& path) {
  const size_t slash = path.find_last_of('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// Logs without an identity belong to an unknown node: nobody may vote with them.
Status check_unused(env::FileSystem& fs, const std::string& state_dir) {
  auto has_logs = fs.exists(state_dir + "/log");
  if (!has_logs) return has_logs.status();
  if (!*has_logs) return Status::ok();
  return corrupt(state_dir +
                 "/node is missing, but there are logs. Remove this node from its cluster, " +
                 "wipe its state directory and join it again");
}

Status refused(StatusCode code, const std::string& what, const Status& cause) {
  return Status(code, what + ": " + cause.message());
}

}  // namespace

uint32_t saved_cluster_version(env::FileSystem& fs, const std::string& state_dir) {
  const auto bytes = fs.read_file(state_dir + "/node");
  if (!bytes) return 0;
  const Result<SavedIdentity> facts = decode_facts(*bytes);
  return facts ? facts->cluster_version : 0;
}

Status make_durable_directory(env::FileSystem& fs, std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  auto exists = fs.exists(path);
  if (!exists) return exists.status();
  if (*exists) return fs.create_directories(path);  // Only fails if it is a file.
  const std::string parent = parent_of(path);
  if (parent != path) MR_RETURN_IF_ERROR(make_durable_directory(fs, parent));
  MR_RETURN_IF_ERROR(fs.create_directories(path));
  return fs.sync_directory(parent);
}

std::string encode_facts(const SavedIdentity& facts) {
  std::string bytes = encode_fields(kMagic, kVersion, facts.phase);
  ByteWriter out(bytes);
  identity_fields(FieldEncoder{out}, facts);
  out.u32(crc32c(bytes));
  return bytes;
}

Result<SavedIdentity> decode_facts(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.u64() != kMagic) return corrupt("offset 0: not the identity of a node");
  if (const uint32_t version = in.u32(); version != kVersion) {
    // In every version the last field is the checksum of everything before it.
    const bool intact = bytes.size() > kChecksumBytes &&
                        ByteReader(bytes.substr(bytes.size() - kChecksumBytes)).u32() ==
                            crc32c(bytes.substr(0, bytes.size() - kChecksumBytes));
    // Version 2, or the same while it is being converted (src/legacy).
    if (intact && static_cast<uint16_t>(version) == 2) {
      return Status(StatusCode::kConflict,
                    "it has the format of an earlier release. Start the server `multiraft` on this "
                    "directory, which converts it");
    }
    const bool newer = intact && version > kVersion;
    return Status(newer ? StatusCode::kUnsupported : StatusCode::kCorruption,
                  "offset 8: version " + std::to_string(version) +
                      (newer ? " was written by a newer version of multiraft" : " is not known"));
  }
  SavedIdentity facts;
  const uint8_t phase = in.u8();
  identity_fields(FieldDecoder{in}, facts);
  const size_t checked = in.position();
  const uint32_t crc = in.u32();
  if (!in.complete()) return corrupt("its length is wrong");
  if (crc != crc32c(bytes.substr(0, checked))) return corrupt("offset 0: the checksum is wrong");
  if (phase < static_cast<uint8_t>(NodePhase::kJoining) ||
      phase > static_cast<uint8_t>(NodePhase::kSeparating) || facts.uuid.empty() ||
      facts.node.value < 1 || facts.node.value > limits::kNodeIdMax) {
    return corrupt("offset 12: a value is out of range");
  }
  facts.phase = static_cast<NodePhase>(phase);
  if (facts.cluster == ClusterId{} && facts.phase != NodePhase::kJoining) {
    return corrupt("offset 13: no cluster id");
  }
  return facts;
}

Result<std::unique_ptr<NodeIdentity>> NodeIdentity::open(env::Environment& env,
                                                         const std::string& state_dir, NodeId node,
                                                         bool found_cluster,
                                                         VersionRange versions) {
  env::FileSystem& fs = env.file_system();
  if (Status status = make_durable_directory(fs, state_dir); !status) {
    return refused(status.code(), "state directory " + state_dir + " cannot be used", status);
  }
  auto lock = fs.lock(state_dir + "/LOCK");
  if (!lock) {
    return refused(lock.status().code(), "state directory " + state_dir + " cannot be locked",
                   lock.status());
  }
  std::unique_ptr<NodeIdentity> identity(new NodeIdentity(fs, state_dir, std::move(*lock)));
  auto exists = fs.exists(identity->path_);
  if (!exists) return exists.status();
  if (*exists) {
    MR_RETURN_IF_ERROR(identity->load(node, versions));
  } else {
    MR_RETURN_IF_ERROR(check_unused(fs, state_dir));
    identity->facts_.node = node;
    identity->facts_.uuid = {draw(env), draw(env)};
  }
  SavedIdentity facts = identity->facts_;
  if (facts.phase == NodePhase::kJoining && facts.cluster == ClusterId{} && found_cluster) {
    facts.cluster = ClusterId(draw(env));
    facts.phase = NodePhase::kFounding;
  }
  // Count before anything is announced, so that no two processes announce the same boot.
  ++facts.boot_count;
  Status saved = identity->save(facts);
  if (saved.code() == StatusCode::kNoSpace) {
    // The disk is full: free the reserve file, which exists for such cases (host/disk/disk_guard.h
    // creates it again). If there is none, return the first error.
    if (fs.remove(state_dir + "/reserve")) saved = identity->save(facts);
  }
  if (saved.code() == StatusCode::kNoSpace) {
    return Status(StatusCode::kNoSpace,
                  saved.message() + "; free space on that file system and start the node again");
  }
  if (!saved) return saved;
  return identity;
}

Status NodeIdentity::load(NodeId node, const VersionRange& versions) {
  auto bytes = fs_.read_file(path_);
  if (!bytes) return bytes.status();
  auto facts = decode_facts(*bytes);
  if (facts.status().code() == StatusCode::kUnsupported) {
    return Status(StatusCode::kUnsupported,
                  path_ + ": " + facts.status().message() + ". Start the node with that version");
  }
  if (facts.status().code() == StatusCode::kConflict) {
    return Status(StatusCode::kConflict, path_ + ": " + facts.status().message());
  }
  if (!facts) {
    return corrupt(path_ + ": " + facts.status().message() +
                   ". Without it the node does not know its identity. Remove it from the cluster, "
                   "wipe its state "
                   "directory and join it again");
  }
  if (facts->node != node) {
    return Status(StatusCode::kConflict, path_ + ": this state directory belongs to node " +
                                             to_string(facts->node) + ", not to node " +
                                             to_string(node));
  }
  if (facts->cluster_version != 0 && !versions.contains(facts->cluster_version)) {
    return Status(StatusCode::kUnsupported,
                  path_ + ": " + version_conflict(node, versions, facts->cluster_version));
  }
  facts_ = *facts;
  return Status::ok();
}

bool NodeIdentity::may_separate() const {
  if (!facts_.former_cluster) return true;
  const Result<std::string> rearmed = fs_.read_file(state_dir_ + kRearmedFile);
  return rearmed && *rearmed == to_string(facts_.cluster) + "\n";
}

bool NodeIdentity::rearm_separation() {
  if (separation_ == Separation::kNotWanted && facts_.phase == NodePhase::kMember &&
      !may_separate()) {
    // If this fails, the flag stays without effect and says so.
    (void)fs_.write_file_atomically(state_dir_ + kRearmedFile, to_string(facts_.cluster) + "\n");
  }
  return separation_ == Separation::kIgnored;
}

Status NodeIdentity::separate(env::Environment& env) {
  separation_ = Separation::kBegun;
  if (facts_.phase == NodePhase::kSeparating) return Status::ok();
  if (!may_separate()) {
    separation_ = Separation::kIgnored;
    return Status::ok();
  }
  if (facts_.phase == NodePhase::kRemoved) {
    // A node that was given up may have the newest copies. An interrupted repair leaves the same
    // phase, but only a part of the files.
    if (const auto repair = plan_repair(fs_, state_dir_); repair && repair->resumes) {
      return {StatusCode::kConflict, state_dir_ +
                                         ": -force_new_cluster: a repair was interrupted. Complete "
                                         "it with multiraft-log repair -from_peers"};
    }
  } else if (facts_.phase != NodePhase::kMember) {
    return {StatusCode::kConflict,
            state_dir_ + ": -force_new_cluster: this node is not a member of a cluster"};
  }
  // What it remembers of the others' places is no longer of use. It is a hint: its loss is
  // harmless.
  if (Status removed = fs_.remove(state_dir_ + "/peers");
      !removed && removed.code() != StatusCode::kNotFound) {
    return removed;
  }
  SavedIdentity facts = facts_;
  facts.former_cluster = facts.cluster;
  facts.cluster = ClusterId(draw(env));
  facts.phase = NodePhase::kSeparating;
  return save(facts);
}

Status NodeIdentity::save(const SavedIdentity& facts) {
  MR_ASSERT(facts.node == facts_.node && facts.uuid == facts_.uuid);
  MR_RETURN_IF_ERROR(fs_.write_file_atomically(path_, encode_facts(facts)));
  facts_ = facts;
  return Status::ok();
}

}  // namespace multiraft::state_dir
