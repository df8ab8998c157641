#pragma once
// What the lock queue needs to know about a command.

#include <cstddef>
#include <optional>
#include <vector>

#include "kv/txn/step.h"
#include "multiraft/bytes.h"

namespace multiraft::service {

/// Its views stay valid when it is moved.
struct QueuedCommand {
  QueuedCommand() = default;
  /// A malformed command has no claims.
  explicit QueuedCommand(SharedBytes its_bytes);

  /// The same transaction as a step that only records its failure. nullopt if it has no idempotency
  /// key.
  std::optional<SharedBytes> as_rejection() const;

  SharedBytes bytes;
  SharedBytes entry;  ///< The command with a time, if only that can be decoded.
  kv::CommandKind kind = kv::CommandKind::kPut;
  std::vector<kv::Claim> claims;
  /// Set if a false one ends the command without any effect.
  std::vector<kv::Compare> compares;
  // -- For a step.
  std::optional<kv::TxnId> id;  ///< Of a kLock.
  NodeId coordinator;
  uint32_t age_ms = 0;
  size_t lock_bytes = 0;  ///< 0 if it takes no locks.
  bool may_wait = true;
};

}  // namespace multiraft::service
