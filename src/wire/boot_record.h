#pragma once
// What nodes know about each other's past (docs/adr/0010-state-rollback.md).
//
// A state directory is used by one process after the other. Each start is a new boot, and during
// each boot the workers' logs grow. Facts about a boot never become false, so two records about the
// same state directory are merged by taking the larger numbers.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::wire {

inline constexpr size_t kWorkersMax = 64;  ///< Per node.
inline constexpr size_t kBootRecordsBytesMax = 1 * limits::kMiB;

/// What is known about a node with a certain state directory.
struct BootRecord {
  static constexpr size_t kEncodedBytesMin = 5 * sizeof(uint64_t) + sizeof(uint32_t);

  NodeId node;
  StateDirId state;
  uint64_t number = 0;       ///< The number of its latest start.
  uint64_t incarnation = 0;  ///< Identifies the process of that start.
  /// For each worker: the log sequence number up to which its log was durable.
  std::vector<uint64_t> durable;
  friend bool operator==(const BootRecord&, const BootRecord&) = default;
};

void encode(const BootRecord& boot, ByteWriter& out);
/// Returns false if malformed.
bool decode(ByteReader& in, BootRecord& boot);
/// One or more complete frames, as many as are needed.
std::string encode(const std::vector<BootRecord>& boots);
/// Decodes the payload of a frame. kCorruption: malformed.
Status decode(std::string_view payload, std::vector<BootRecord>& boots);

}  // namespace multiraft::wire
