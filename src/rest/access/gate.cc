#include "rest/access/gate.h"

#include <utility>

#include "http/uri.h"
#include "rest/request_state.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

constexpr int64_t kStreamCheckNs = 500 * env::kMillisecond;

/// The checks that /readyz lists on request describe the cluster.
Access access_of(const RouteMatch& path) {
  const bool is_verbose =
      path.route->path == "/readyz" && http::has_parameter(path.query, "verbose");
  return is_verbose ? Access::kMonitor : path.route->access;
}

std::optional<auth::Role> role_for(Access access) {
  switch (access) {
    case Access::kAnyone:
    case Access::kUser:
    case Access::kFeedOperator:
      return std::nullopt;
    case Access::kReader:
      return auth::Role::kReader;
    case Access::kWriter:
      return auth::Role::kWriter;
    case Access::kMonitor:
      return auth::Role::kMonitor;
    case Access::kOperator:
      return auth::Role::kOperator;
    case Access::kBackup:
      return auth::Role::kBackup;
    case Access::kAdmin:
      break;
  }
  return auth::Role::kAdmin;
}

bool is_open_to_backup_user(Access access, const auth::User* user) {
  return access == Access::kMonitor && user != nullptr && auth::has_backup_role(user->grants);
}

bool changes_access(const Route& route) {
  return !is_safe(route.method) && route.path.starts_with("/v1/auth/");
}

bool may_be_stream(Body body) {
  return body == Body::kEvents || body == Body::kJsonOrEvents || body == Body::kBackup;
}

/// Takes the place of a stream that its client may no longer read.
class RevokedStream final : public http::BodyStream {
 public:
  explicit RevokedStream(State end) : end_(end) {}
  State next(size_t, bool, std::vector<http::BodyPiece>&) override { return end_; }

 private:
  const State end_;
};

}  // namespace

struct Gate::Stream {
  http::Exchange& exchange;
  env::Peer peer;
  std::string authorization;
  std::string on_behalf_of;
  std::shared_ptr<const auth::User> user;  ///< As of the last check.
};

Identity Gate::judge(const RouteMatch& path, const http::RequestHead& head,
                     const env::Peer& peer) const {
  const Access access = access_of(path);
  if (access == Access::kAnyone) return {};
  Identity identity = authenticator_.identify({peer, head.authorization, head.on_behalf_of});
  // What a permissive node lets a stranger grant would stay valid in strict mode.
  if (identity.is_unrestricted && !peer.is_node && changes_access(*path.route)) {
    return {nullptr,
            api::unauthenticated("changes of users, tokens and revocations need credentials also "
                                 "in permissive mode: use "
                                 "https and the admin token (multiraftctl: --security-dir)")};
  }
  const std::optional<auth::Role> role = role_for(access);
  if (identity.problem || identity.is_unrestricted || !role) return identity;
  if (is_open_to_backup_user(access, identity.user.get())) return identity;
  const auth::Demand demand{*role, path.has_group ? path.group : kFirstRangeGroup};
  if (service::Refusal refusal = service::authorize_user(identity.user.get(), demand)) {
    identity.problem = api::forbidden(std::move(refusal->detail));
  }
  return identity;
}

std::optional<api::Problem> Gate::admit(http::Exchange& exchange, const RouteMatch& path,
                                        const http::RequestHead& head) {
  const env::Peer& peer = exchange.peer();
  Identity identity = judge(path, head, peer);
  RequestState& state = state_of(exchange);
  state.user = std::move(identity.user);
  state.is_unrestricted = identity.is_unrestricted;
  state.token_id = identity.token_id;
  if (is_privileged(path.route->access)) {
    state.credential =
        std::make_shared<Credential>(Credential{identity.token_id, peer.fingerprint});
  }
  state.audit = &audit_;
  if (peer.is_node) state.forwarded_for = head.forwarded_for;
  if (!identity.problem) {
    const bool is_secure = peer.is_node || (peer.is_tls && state.user);
    if (!is_secure && access_of(path) != Access::kAnyone) insecure_.add();
  } else if (identity.problem->status == 401) {
    exchange.response.add_header("WWW-Authenticate", "Bearer realm=\"multiraft\"");
    // A browser would ask for a password, and then send it for any page that links here.
    if (head.sec_fetch_site.empty()) {
      exchange.response.add_header("WWW-Authenticate", "Basic realm=\"multiraft\"");
    }
  }
  return std::move(identity.problem);
}

void Gate::pass(http::Exchange& exchange, const http::RequestHead& head, std::string_view body) {
  RequestState& state = state_of(exchange);
  state.is_admitted = true;
  audit_.begin(exchange, body);
  if (!state.user || !may_be_stream(state.route->returns)) return;
  auto stream =
      std::make_shared<Stream>(Stream{exchange, exchange.peer(), std::string(head.authorization),
                                      std::string(head.on_behalf_of), state.user});
  if (streams_.empty()) timer_.after(kStreamCheckNs, [this] { check_streams(); });
  streams_.push_back(stream);
  state.stream_check = std::move(stream);
}

void Gate::check_streams() {
  std::erase_if(streams_, [this](const std::weak_ptr<Stream>& each) {
    const std::shared_ptr<Stream> stream = each.lock();
    return !stream || stream->exchange.is_abandoned() || end_if_revoked(*stream);
  });
  if (!streams_.empty()) timer_.after(kStreamCheckNs, [this] { check_streams(); });
}

bool Gate::end_if_revoked(Stream& stream) const {
  http::Exchange& exchange = stream.exchange;
  if (!exchange.response.stream) return false;  // It is still being opened.
  const Identity now =
      authenticator_.identify({stream.peer, stream.authorization, stream.on_behalf_of});
  if (now.user == stream.user) return false;
  if (now.user && auth::includes(now.user->grants, stream.user->grants)) {
    stream.user = now.user;
    return false;
  }
  // The client of a watch connects again, and so learns whether its grants are still enough.
  const bool is_backup = state_of(exchange).route->returns == Body::kBackup;
  exchange.response.stream = std::make_unique<RevokedStream>(
      is_backup ? http::BodyStream::State::kBroken : http::BodyStream::State::kEnd);
  exchange.resume();
  return true;
}

void name_sender(http::Exchange& exchange, client::Request& forwarded) {
  forwarded.fields.push_back({"Multiraft-Forwarded-For", exchange.remote_address()});
  if (const auto& user = state_of(exchange).user) {
    forwarded.fields.push_back({"Multiraft-User", user->name});
  }
}

}  // namespace multiraft::rest
