#pragma once
// Who has sent a request.

#include <cstdint>
#include <memory>

#include "admission/account.h"

namespace multiraft {
namespace auth {
struct User;
}

/// Goes with every request through the layers below the protocols, which check what its user may
/// do (service/authorization.h) and charge its account.
struct Caller {
  admission::Account account;
  /// Another node has forwarded the request, so it is not forwarded again.
  bool forwarded = false;
  /// The request as a whole was allowed, so the calls that carry it out are not checked again.
  bool is_authorized = false;
  /// Null: everything is allowed. That is a node, the program that embeds one, or a client of a
  /// cluster that asks for no credentials.
  std::shared_ptr<const auth::User> user = nullptr;
  /// For a write with an idempotency key: the time that its client sends with every attempt, in
  /// milliseconds since 1970. 0: the client sends none.
  uint64_t first_attempt_ms = 0;
};

}  // namespace multiraft
