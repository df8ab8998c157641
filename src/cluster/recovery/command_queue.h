#pragma once
// Proposes the steps of a recovery or a rebuild to the registry.

#include <deque>
#include <optional>
#include <utility>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

using CommandQueue = std::deque<registry::RegistryCommand>;

/// One after the other, up to the first that fails. If none does, the view then shows them all.
inline void propose_all(NodeContext& context, const std::optional<registry::Requester>& requester,
                        CommandQueue commands, Callback<void(Status)> done) {
  if (commands.empty()) return context.read_barrier(std::move(done));
  const registry::RegistryCommand command = std::move(commands.front());
  commands.pop_front();
  auto next = [&context, requester, commands = std::move(commands),
               done = std::move(done)](const Outcome& outcome) mutable {
    const Status status = outcome ? outcome->status() : outcome.status();
    if (!status) return done(status);
    propose_all(context, requester, std::move(commands), std::move(done));
  };
  context.propose_for(requester, command, std::move(next));
}

}  // namespace multiraft::cluster
