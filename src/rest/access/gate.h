#pragma once
// What a secure node does with every request before its handler gets it: it finds the user, checks
// the role of the route, and keeps an eye on answers that are streams. Which keys the user may
// touch is decided below, by the service and the router.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/counter.h"
#include "rest/access/audit_log.h"
#include "rest/access/authenticator.h"
#include "rest/forwarder.h"
#include "rest/routes/route.h"

namespace multiraft::rest {

/// One per worker, used on its thread. Every `path` must have been found.
class Gate {
 public:
  /// All must outlive it. `insecure` counts the requests that a strict node would refuse.
  Gate(const security::Policy& policy, const service::Administration& administration,
       env::Environment& env, Forwarder& timer, Counter& insecure)
      : authenticator_(policy, administration), audit_(env), timer_(timer), insecure_(insecure) {}

  /// The sender, and the problem if the route is not for them. Has no effects.
  Identity judge(const RouteMatch& path, const http::RequestHead& head,
                 const env::Peer& peer) const;
  /// Sets the caller of the request. Returns the problem if it is refused.
  std::optional<api::Problem> admit(http::Exchange& exchange, const RouteMatch& path,
                                    const http::RequestHead& head);
  /// The request goes to its handler now. If the answer is a stream, it ends when the credentials
  /// become invalid or the user loses a right.
  void pass(http::Exchange& exchange, const http::RequestHead& head, std::string_view body);

 private:
  struct Stream;

  void check_streams();
  /// True if the stream needs no further checks.
  bool end_if_revoked(Stream& stream) const;

  const Authenticator authenticator_;
  AuditLog audit_;
  Forwarder& timer_;
  Counter& insecure_;
  /// Owned by the states of their requests. check_streams() is scheduled unless it is empty.
  std::vector<std::weak_ptr<Stream>> streams_;
};

/// Tells the node that gets a forwarded request who has sent it, and from where.
void name_sender(http::Exchange& exchange, client::Request& forwarded);

}  // namespace multiraft::rest
