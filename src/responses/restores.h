#pragma once
// The response about the restores that a cluster has recorded.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

/// Unlike other keys, these are in base64 even if they are UTF-8.
struct RestoredSpan {
  std::string start_base64{};
  std::string end_base64{};

  static void fields(auto& io, auto& self) {
    io(kText, "start_base64", self.start_base64);
    io(kText, "end_base64", self.end_base64, "Empty for the end of the keyspace");
  }
};

struct Restore {
  static constexpr std::string_view kSchema = "Restore";
  uint64_t run = 0;
  uint64_t cluster = 0;
  uint64_t taken_unix_ms = 0;
  uint64_t part = 0;
  std::vector<uint64_t> groups{};
  std::vector<RestoredSpan> spans{};
  uint64_t files = 0;
  uint64_t files_done = 0;
  uint64_t rows_done = 0;
  std::string state{};
  std::string kind{};
  std::string taken{};
  uint64_t started_unix_ms = 0;

  static void fields(auto& io, auto& self) {
    io(kDigits, "run", self.run, "The number of the latest run");
    io(kDigits, "cluster", self.cluster, "The id of the cluster that was saved");
    io(kCount, "taken_unix_ms", self.taken_unix_ms, "When the backup was taken");
    io(kDigits, "part", self.part,
       "A checksum of the chosen groups and spans, or 0 for a full restore");
    io(kDigits, "groups", self.groups);
    io(kObject, "spans", self.spans);
    io(kCount, "files", self.files, "The number of files in the backup");
    io(kCount, "files_done", self.files_done);
    io(kCount, "rows_done", self.rows_done, "The number of rows loaded from the next file");
    io(one_of("'unfinished' 'finished' 'abandoned'"), "state", self.state);
    io(one_of("'full' 'partial'"), "kind", self.kind);
    io(kTime, "taken", self.taken);
    io(kCount, "started_unix_ms", self.started_unix_ms);
  }
};

struct Restores {
  static constexpr std::string_view kSchema = "Restores";
  bool recorded = false;
  std::vector<Restore> restores{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "recorded", self.recorded, "Always true");
    io(kObject, "restores", self.restores);
  }
};

}  // namespace multiraft::responses
