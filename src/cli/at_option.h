#pragma once
// The option --at, which chooses a restore point.

#include <cstdint>
#include <optional>

#include "backup/agent/catalog.h"
#include "backup/agent/typed_moment.h"
#include "cli/session.h"

namespace multiraft::cli {

inline const OptionSpec kAtOption = {
    "at", "TIME",
    "the last restore point at or before this time, such as 2031-01-31T12:00:00Z or '10m ago'"};

inline const OptionSpec kEpochOption = {
    "epoch", "ID", "the history to use if the location has several, as backup inspect lists them"};

struct ChosenTime {
  std::optional<agent::Moment> moment{};  ///< Nothing without --at.
  uint64_t now_ms = 0;

  bool is_relative() const { return moment && moment->form == agent::Moment::Form::kRelative; }
  /// Nothing without --at.
  std::optional<uint64_t> limit_in(const agent::Catalog& catalog) const;
};

/// A command that also works without a cluster asks for the cluster's time only if it matters.
enum class ClusterUse : uint8_t { kAlways, kIfNeeded };

/// Takes the present from the cluster's clock, or from this machine's if no node responds. Refuses
/// a time in the future.
Result<ChosenTime> read_at(Session& session, const Arguments& arguments, ClusterUse use);

}  // namespace multiraft::cli
