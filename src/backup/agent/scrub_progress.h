#pragma once
// How far the agents have got with verifying their location, in its directory verification/
// (docs/formats/continuous-backup.md). No file is replaced, and losing one only repeats work.

#include <cstdint>
#include <string>
#include <string_view>

#include "backup/agent/layout.h"
#include "backup/storage/storage.h"

namespace multiraft::agent {

inline const std::string kVerificationDirectory = "verification";

struct ScrubProgress {
  struct Pass {
    uint64_t began_ms = 0;  ///< On the cluster's clock; 0 if there is no such pass.
    uint64_t bytes = 0;     ///< What it has read, as the rate limit counts it.
    friend bool operator==(const Pass&, const Pass&) = default;
  };

  std::string location_id{};  ///< A copy of the location that gets another id is not verified yet.
  Pass complete{};
  Pass current{};
  // -- Of the current pass, which reads the directories in the order of their ids.
  RunId directory{};
  uint64_t files = 0;  ///< Of that directory, which are done.
  RunId last{};        ///< The newest directory when the pass began. Later ones wait for the next.
  friend bool operator==(const ScrubProgress&, const ScrubProgress&) = default;
};

std::string encode(const ScrubProgress& progress);
/// kCorruption, or kUnsupported if a newer version has written the file.
Result<ScrubProgress> decode_scrub_progress(std::string_view bytes);

/// Empty progress for `location_id` if the location has none that is usable. Fails only while the
/// storage is unavailable.
Result<ScrubProgress> read_scrub_progress(storage::Storage& storage,
                                          const std::string& location_id);
/// Also removes the earlier files, where the storage allows it.
Status write_scrub_progress(storage::Storage& storage, const ScrubProgress& progress,
                            uint32_t nonce);

}  // namespace multiraft::agent
