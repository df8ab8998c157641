#pragma once
// The response with the busiest and the largest ranges of the keyspace.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct RankedRange {
  static constexpr std::string_view kSchema = "RankedRange";
  uint64_t id = 0;
  std::string start{};
  std::string end{};
  uint64_t leader = 0;
  uint64_t size_bytes = 0;
  uint64_t writes_per_s = 0;
  uint64_t reads_per_s = 0;
  uint64_t bytes_per_s = 0;

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kBytes, "start", self.start);
    io(kBytes, "end", self.end, "Empty for the end of the keyspace");
    io(kNode, "leader", self.leader);
    io(kCount, "size_bytes", self.size_bytes);
    io(kCount, "writes_per_s", self.writes_per_s);
    io(kCount, "reads_per_s", self.reads_per_s);
    io(kCount, "bytes_per_s", self.bytes_per_s);
  }
};

struct TopRanges {
  static constexpr std::string_view kSchema = "TopRanges";
  std::vector<RankedRange> busiest{};
  std::vector<RankedRange> largest{};
  std::vector<uint64_t> missing_nodes{};

  static void fields(auto& io, auto& self) {
    io(kObject, "busiest", self.busiest,
       "By the sum of reads and writes per second, descending. Idle ranges are left out");
    io(kObject, "largest", self.largest, "By size, descending. Empty ranges are left out");
    io(kNode, "missing_nodes", self.missing_nodes,
       "Nodes that have not reported, so the lists lack any ranges that they lead");
  }
};

}  // namespace multiraft::responses
