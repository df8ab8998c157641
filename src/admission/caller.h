#pragma once
// Who has sent a request.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "admission/account.h"

namespace multiraft {
namespace auth {
struct User;
}

/// What a caller has presented.
struct Credential {
  std::optional<uint64_t> token_id;
  std::string fingerprint;  ///< Of the connection's certificate; empty if it has none.
};

/// Goes with every request through the layers below the protocols, which check what its user may
/// do (service/authorization.h) and charge its account.
struct Caller {
  admission::Account account;
  /// Another node has forwarded the request, so it is not forwarded again.
  bool forwarded = false;
  /// The request as a whole was allowed, so the calls that carry it out are not checked again.
  bool is_authorized = false;
  /// Null: the caller may do nothing, unless it is unrestricted.
  std::shared_ptr<const auth::User> user = nullptr;
  /// For a write with an idempotency key: the time that its client sends with every attempt, in
  /// milliseconds since 1970. 0: the client sends none.
  uint64_t first_attempt_ms = 0;
  /// Without a user, everything is allowed. This is a node, the program that embeds one, or a
  /// client of a cluster that asks for no credentials.
  bool is_unrestricted = false;
  /// Only for requests that may change the registry, which checks it again (service/requester.h).
  std::shared_ptr<const Credential> credential = nullptr;
  /// For a transaction: the reservation that it passes and ends (service/txn/lock_queue.h), or 0.
  uint64_t reservation = 0;
  /// With `forwarded`: the sender is a node, which asks the other members itself. Any other sender
  /// gets redirects, but its request is still forwarded if the replica here cannot serve it.
  bool is_node = false;
  /// For a transaction: its client runs it again if it fails, with the mark for a contested key.
  bool may_rerun = false;

  static Caller unrestricted(admission::Account payer) {
    return {.account = std::move(payer), .is_unrestricted = true};
  }
  /// For a request that another node has authorized and forwarded.
  static Caller forwarded_by_node(admission::Account payer) {
    return {
        .account = std::move(payer), .forwarded = true, .is_unrestricted = true, .is_node = true};
  }
};

}  // namespace multiraft
