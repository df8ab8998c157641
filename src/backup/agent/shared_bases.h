#pragma once
// Finds the base that an agent has not finished, so that another one can continue it or help.

#include <optional>
#include <string>

#include "backup/agent/catalog.h"
#include "backup/agent/follow_options.h"
#include "backup/clients.h"
#include "backup/piece_plan.h"

namespace multiraft::agent {

struct UnfinishedBase {
  RunId id;
  RunId segment;  ///< The one that began with it.
  backup::PiecePlan plan;
  uint64_t requests = 0;  ///< Record::base_requests from before its snapshot.
};

/// For a divided base. If this fails, a successor begins a requested base again.
void note_served_requests(storage::Storage& base, uint64_t requests);

/// The newest base of the chain that ends at `tip`, if it has a plan, and no file between its
/// snapshot and the tip is missing.
std::optional<UnfinishedBase> find_unfinished_base(storage::Storage& location,
                                                   const Catalog& catalog, const Point& tip);

/// For an agent that stands by: saves the free pieces of the newest base. Blocks.
class BaseHelper {
 public:
  /// The references outlive it.
  BaseHelper(backup::Clients& clients, storage::Storage& location, const FollowOptions& options)
      : clients_(clients), location_(location), options_(options) {}

  void help();

 private:
  backup::Clients& clients_;
  storage::Storage& location_;
  const FollowOptions& options_;
  std::string last_base_;  ///< It has no free pieces.
};

}  // namespace multiraft::agent
