#pragma once
// The order in which a call asks the addresses of its endpoints. It depends on what this call has
// met, and on the nodes that earlier calls have left.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/access.h"
#include "env/clock.h"

namespace multiraft::client {

/// One address of one endpoint.
struct Position {
  size_t endpoint = 0;
  size_t step = 0;  ///< Counts the addresses of its name, from the one at which the client started.
};

/// Belongs to one Caller. `access` and `clock` must outlive it, and `access.nodes` must be set.
class AddressOrder {
 public:
  AddressOrder(const Access& access, const env::Clock& clock);

  Destination destination_at(Position position) const;
  Position at_random(uint64_t random) const;
  /// Returns where the call starts, which is `last` unless its node is avoided.
  Position begin_call(Position last);
  void begin_round();
  /// Returns where the call continues after it has given up `left`.
  Position next_after(Position left);

  void note_attempt(Position position);
  /// The attempt has not ended the call. `response` is null if it has got none.
  void note_failure(Position position, const Response* response, int64_t waited_ns);
  /// An attempt has ended the call, while older ones at the addresses `silent` are still open.
  /// `response` is null if it has come from the target of a redirect.
  void note_service(Position position, const Response* response, env::MonotonicTime started_at,
                    const std::vector<Position>& silent);

  /// As in NodeMemory, but false if there is no other address.
  bool has_stalled(Position position) const;

 private:
  /// What the current call has met at one address.
  struct Visits {
    uint32_t count = 0;
    bool is_in_round = false;
    std::optional<int64_t> waited_ns{};  ///< For the slowest failure.
  };

  size_t addresses_at(size_t endpoint) const;
  std::string address_at(Position position) const;
  Position after(Position position) const;
  Position best_from(Position first) const;

  const Access& access_;
  const env::Clock& clock_;
  NodeMemory& nodes_ = *access_.nodes;
  std::vector<size_t> first_ordinals_;    ///< For each endpoint; as in HostNames.
  std::map<std::string, Visits> visits_;  ///< By address_at().
};

}  // namespace multiraft::client
