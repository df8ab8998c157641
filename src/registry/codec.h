#pragma once
// Encodes the registry for snapshots and for its hash (docs/formats/meta.md).

#include <memory>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "multiraft/status.h"
#include "registry/view.h"

namespace multiraft::registry {

/// Encodes a state piece by piece. The size of the pieces does not change the bytes.
class RegistryWriter {
 public:
  /// A backup has the oldest format that can hold its users, stores, targets and labels, so that
  /// older programs can read it. What that leaves out says nothing about a restored cluster.
  /// It has no feeds either, because a backup has no pins, and no records of backups or
  /// fences.
  enum class Purpose : uint8_t { kSnapshot, kBackup };

  explicit RegistryWriter(std::shared_ptr<const RegistryView> view,
                          Purpose purpose = Purpose::kSnapshot);

  /// Replaces `piece` by the next one, of about `bytes_target` bytes. Empty means the end.
  void next(size_t bytes_target, std::string& piece);

 private:
  void write_targets(ByteWriter& out) const;
  void write_group_marks(ByteWriter& out) const;

  std::shared_ptr<const RegistryView> view_;
  uint32_t version_;
  std::vector<const GroupRecord*> groups_;
  size_t nodes_written_ = 0;
  size_t groups_written_ = 0;
  size_t operations_written_ = 0;
  size_t users_written_ = 0;
  bool header_written_ = false;
  bool ports_written_ = false;
  bool marks_written_ = false;
  bool remaining_written_ = false;
  bool restores_written_ = false;
  bool placement_written_ = false;
  bool targets_written_ = false;
  bool keys_written_ = false;
  // -- These sections are still to be written.
  bool lacks_bare_epoch_;  ///< With empty sections before and after it.
  bool lacks_feed_parts_;
  bool lacks_group_marks_;
  bool lacks_history_;
  bool lacks_details_;
  bool lacks_consumers_;
  bool lacks_backups_;
  bool lacks_feeds_;
};

/// Begins an entry of group 0 that is no command, but has the records that a command of an old
/// release has changed. Only src/legacy writes it.
inline constexpr std::string_view kImportedChange{"\0\1", 2};

/// Decodes the output of a RegistryWriter. Checks everything that later code relies on, because the
/// bytes may come from anywhere.
class RegistryReader {
 public:
  /// kCorruption says what is wrong.
  static Result<RegistryView> read(std::string_view bytes);
  /// The state after an entry that begins with kImportedChange. kCorruption: it is malformed, or
  /// cannot follow `before`.
  static Result<RegistryView> read_change(const RegistryView& before, std::string_view entry);

 private:
  static bool read_operations(ByteReader& in, RegistryView& view);
  static bool read_restores(ByteReader& in, RegistryView& view);
  static bool read_placement(ByteReader& in, RegistryView& view);
  static bool read_keys(ByteReader& in, RegistryView& view);
  static bool read_feeds(ByteReader& in, RegistryView& view);
  static bool read_backups(ByteReader& in, RegistryView& view);
  static bool read_consumers(ByteReader& in, RegistryView& view);
  static bool read_backup_details(ByteReader& in, RegistryView& view);
  static bool read_history(ByteReader& in, RegistryView& view);
  static bool read_group_marks(ByteReader& in, RegistryView& view);
  static bool read_feed_parts(ByteReader& in, RegistryView& view);
  static bool read_users(ByteReader& in, RegistryView& view);
  static bool read_targets(ByteReader& in, RegistryView& view);
};

/// True if a snapshot needs the section with the epoch, fences and checks of backups.
bool has_history_section(const RegistryView& view);
/// The same for the section with the deleted groups, floors and suspect replicas.
bool has_group_marks(const RegistryView& view);

/// Equal states have equal hashes.
uint64_t hash_of(std::shared_ptr<const RegistryView> view);

}  // namespace multiraft::registry
