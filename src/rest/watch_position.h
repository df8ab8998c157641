#pragma once
// How far a watch over several ranges is: as its parts report it, and as its client sees it.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/body_stream.h"
#include "kv/types.h"

namespace multiraft::rest {

/// For the keys from each border up to the next one, the revision through which their changes were
/// delivered. It names no range, and revisions continue across splits, so it outlasts them.
using WatchPosition = std::map<std::string, kv::Revision>;

/// "17.bQ.25": revisions, with the borders between them in base64. The first border is left out,
/// so the position in a single range is the usual number.
std::string position_text(const WatchPosition& position);
/// nullopt unless it is a position for the keys in [start, end).
std::optional<WatchPosition> parse_position(std::string_view text, const std::string& start,
                                            const std::string& end);

/// Reads the events of a watch with confirm=true. Holds changes back until a progress event
/// confirms them, so that a stream can break anywhere and continue from the last confirmation.
class ConfirmedEvents {
 public:
  /// Appends the changes that are confirmed now to `out`, without their ids. Returns the newest
  /// revision that this piece confirms.
  std::optional<kv::Revision> feed(http::BodyPiece piece, std::string& out);

 private:
  std::string partial_;  ///< The beginning of an event.
  std::string unconfirmed_;
  std::vector<std::shared_ptr<const MemoryCharge>> charges_;
};

}  // namespace multiraft::rest
