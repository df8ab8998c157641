#pragma once
// The responses about recoveries, and the copies that they set aside.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct SpanBounds {
  static constexpr std::string_view kSchema = "Span";
  std::string start{};
  std::string end{};

  friend bool operator==(const SpanBounds&, const SpanBounds&) = default;

  static void fields(auto& io, auto& self) {
    io(kBytes, "start", self.start);
    io(kBytes, "end", self.end);
  }
};

struct RecoveredGroup {
  static constexpr std::string_view kSchema = "RecoveredGroup";
  uint64_t id = 0;
  uint64_t survivor = 0;
  uint64_t last_term = 0;
  uint64_t last_index = 0;
  std::vector<uint64_t> lost{};
  std::optional<bool> provisional{};
  std::optional<bool> has_leader{};

  friend bool operator==(const RecoveredGroup&, const RecoveredGroup&) = default;

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kNode, "survivor", self.survivor);
    io(kDigits, "last_term", self.last_term);
    io(kDigits, "last_index", self.last_index);
    io(kNode, "lost", self.lost);
    io(kFlag, "provisional", self.provisional,
       "A replica is installing a snapshot, so the plan can still change");
    io(kFlag, "has_leader", self.has_leader);
  }
};

struct RecoveryResult {
  static constexpr std::string_view kSchema = "RecoveryResult";
  bool dry_run = false;
  bool complete = false;
  std::vector<RecoveredGroup> groups{};
  std::vector<uint64_t> gone{};
  std::vector<uint64_t> removed{};
  std::optional<uint64_t> registry_survivor{};
  std::optional<std::vector<uint64_t>> unavailable{};
  std::optional<std::vector<SpanBounds>> refilled{};
  std::optional<std::vector<SpanBounds>> inherited{};
  std::vector<SpanBounds> emptied{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "dry_run", self.dry_run);
    io(kFlag, "complete", self.complete,
       "False if the time ran out, and the request has to be retried");
    io(kObject, "groups", self.groups);
    io(kDigits, "gone", self.gone, "Groups of which no copy is left");
    io(kNode, "removed", self.removed, "Lost nodes that leave the cluster");
    io(kNode, "registry_survivor", self.registry_survivor,
       "The node from whose copy the registry is created again");
    io(kDigits, "unavailable", self.unavailable,
       "Groups with a copy that have not been seen to serve yet");
    io(kObject, "refilled", self.refilled,
       "Keys whose new ranges are filled from an older, set-aside copy");
    io(kObject, "inherited", self.inherited,
       "Keys that return to the range that had them before a split");
    io(kObject, "emptied", self.emptied,
       "Keys of which no copy is left, and which get empty ranges");
  }
};

struct SetAsideCopy {
  static constexpr std::string_view kSchema = "SetAsideCopy";
  std::string id{};
  std::optional<std::string> error{};
  std::optional<uint64_t> group{};
  std::optional<std::string> reason{};
  std::optional<uint64_t> term{};
  std::optional<uint64_t> index{};
  std::optional<uint64_t> bytes{};
  std::optional<std::string> saved{};
  std::optional<SpanBounds> keys{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kText, "error", self.error,
       "Why its file cannot be read. The other fields are missing then");
    io(kDigits, "group", self.group);
    io(one_of("'replaced' 'missed_split'"), "reason", self.reason);
    io(kDigits, "term", self.term);
    io(kDigits, "index", self.index, "The last log entry that the copy includes");
    io(kCount, "bytes", self.bytes);
    io(kTime, "saved", self.saved);
    io(kObject, "keys", self.keys);
  }
};

struct SetAsideCopies {
  static constexpr std::string_view kSchema = "SetAsideCopies";
  std::vector<SetAsideCopy> copies{};
  std::optional<std::string> next_page_token{};

  static void fields(auto& io, auto& self) {
    io(kObject, "copies", self.copies);
    io(kText, "next_page_token", self.next_page_token);
  }
};

struct FoundGroup {
  static constexpr std::string_view kSchema = "FoundGroup";
  uint64_t id = 0;
  std::optional<uint64_t> version{};
  std::optional<SpanBounds> keys{};
  std::vector<uint64_t> nodes{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kCount, "version", self.version);
    io(kObject, "keys", self.keys);
    io(kNode, "nodes", self.nodes);
  }
};

struct RebuildResult {
  static constexpr std::string_view kSchema = "RebuildResult";
  bool dry_run = false;
  std::vector<FoundGroup> groups{};
  std::vector<SpanBounds> holes{};
  std::vector<SpanBounds> overlaps{};
  std::vector<uint64_t> silent{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "dry_run", self.dry_run);
    io(kObject, "groups", self.groups);
    io(kObject, "holes", self.holes);
    io(kObject, "overlaps", self.overlaps);
    io(kNode, "silent", self.silent);
  }
};

}  // namespace multiraft::responses
