#pragma once
// Judges snapshots and checkpoints. Each claims that its position was the state of a span at one
// instant during its call. KeySpace knows the moment of every change, and gives all changes of a
// transaction the moment of its commit, so this also shows that no transaction is cut in two.

#include <cstdint>
#include <string>
#include <vector>

#include "key_space.h"
#include "keyspace/watch/watches.h"
#include "service/service.h"

namespace multiraft::sim {

/// The revision through which the position covers the key.
kv::Revision covered(const keyspace::WatchPosition& position, const std::string& key);
/// For traces.
std::string position_text(const keyspace::WatchPosition& position);

struct Instant {
  std::string what;  ///< For messages: "a snapshot".
  std::string start;
  std::string end;
  keyspace::WatchPosition position;
  uint64_t called = 0;    ///< KeySpace::moment() when the client asked for it.
  uint64_t returned = 0;  ///< Set by InstantJudge::add().
};

/// Checks return what is wrong, or an empty string.
class InstantJudge {
 public:
  explicit InstantJudge(const KeySpace& truth) : truth_(truth) {}

  /// Call this when a client learns of the instant.
  std::string add(Instant instant);
  /// Checks all of them again. Call it when no lock is left, because only then do the logs have all
  /// changes of committed transactions.
  std::string judge() const;

  // -- Reads at a snapshot.
  std::string read(const keyspace::WatchPosition& position, const std::string& key,
                   const service::ReadAnswer& answer) const;
  std::string page(const keyspace::WatchPosition& position, const service::ScanQuery& query,
                   const kv::ScanPage& page) const;

 private:
  std::string judge(const Instant& instant) const;
  /// Null if the key did not exist.
  const KeySpace::Version* item_at(const keyspace::WatchPosition& position,
                                   const std::string& key) const;

  const KeySpace& truth_;
  std::vector<Instant> instants_;
};

}  // namespace multiraft::sim
