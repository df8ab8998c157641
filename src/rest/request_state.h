#pragma once
// What the handlers remember about a request until its answer is written.

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "admission/caller.h"
#include "admission/quota.h"
#include "api/problem.h"
#include "http/exchange.h"
#include "multiraft/client.h"
#include "multiraft/types.h"
#include "rest/charged_text.h"

namespace multiraft::rest {

class AuditLog;
class LimitedLog;
struct Context;
struct Route;

/// What this node does with a request whose keys or group are on another node.
enum class Forwarding : uint8_t {
  kNone,      ///< The client is redirected.
  kByRouter,  ///< The router asks a member, on the connection between the nodes.
  kOverHttp,  ///< RequestState::forward is sent to a member, and its response is passed on.
};

struct RequestState final : http::HandlerState {
  const Route* route = nullptr;            ///< Null: the request has none.
  std::shared_ptr<const auth::User> user;  ///< As in Caller.
  bool is_unrestricted = false;            ///< As in Caller.
  uint64_t first_attempt_ms = 0;           ///< As in Caller.
  bool is_retry = false;  ///< The client says that an earlier attempt may have been applied.
  /// The client has limited its wait, so it paces its retries itself.
  bool is_impatient = false;
  std::optional<env::MonotonicTime> respond_by;  ///< From Multiraft-Timeout.
  std::optional<admission::Account> account;     ///< Opened once the user is known.
  admission::Quota::Places place;                ///< Among the requests in progress.
  std::optional<GroupId> group;
  Term term;                       ///< The group's term, if the service has reported it.
  LimitedLog* failures = nullptr;  ///< Valid until the exchange is abandoned. Can be null.
  Context* context = nullptr;      ///< Set before the handler is called; valid like `failures`.
  // -- For a read: the answer depends on these fields, but the request's head is gone by then.
  std::string if_match;
  std::string if_none_match;
  bool wants_json = false;
  std::string key;               ///< Only with `wants_json`.
  bool is_event_source = false;  ///< A watch by a client that asks for server-sent events by name.
  bool wants_heartbeats = false;
  struct Scan {
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;
    size_t prefix_bytes = 0;
    bool marks_token = false;  ///< The next page must be read from a snapshot too.
  };
  Scan scan;
  Forwarding forwarding = Forwarding::kNone;
  /// The copy of the request that is sent to another node over HTTP. Null if there is none.
  std::shared_ptr<client::Request> forward;
  // -- On a secure node (access/gate.h).
  AuditLog* audit = nullptr;  ///< Valid like `failures`.
  bool is_admitted = false;   ///< Its handler has got it.
  std::string forwarded_for;  ///< The client's address, if another node has forwarded the request.
  std::optional<uint64_t> token_id;              ///< Of the token that the request has presented.
  std::shared_ptr<const Credential> credential;  ///< As in Caller.
  std::shared_ptr<void> stream_check;  ///< The gate checks the credentials while this exists.

  /// Only for a request that was admitted.
  Caller caller() const;
  void clear() override;
  void on_abandoned() override {
    if (account) account->end();
  }
};

/// The state of this request, created at the first call. Every exchange in this module has either a
/// RequestState or none.
RequestState& state_of(http::Exchange& exchange);
inline Context& context_of(http::Exchange& exchange) { return *state_of(exchange).context; }

/// Adds the Multiraft-* fields that are known.
void add_position(http::Exchange& exchange, const service::Position& position);
void add_range(http::Exchange& exchange, const service::KeyRange& range);
/// Fills the response; existing headers stay. For a failed write it says whether it may have been
/// applied. Without a method (a malformed request) it was not.
void fill_problem(http::Exchange& exchange, const api::Problem& problem);
/// Fills a response 200 with the body `text`. `type` must be static text.
void fill_text(http::Exchange& exchange, std::string_view type, std::string text);

/// The same for a text that may be large: it is counted in the worker's budget until it is sent.
void fill_charged_text(http::Exchange& exchange, std::string_view type, std::string_view text);
/// The same for JSON with keys and values, which is counted before it is made.
void fill_charged_json(http::Exchange& exchange, WriteText write, bool only_read = false);
/// There is no memory for the answer: 429, or 504 if the request may have changed something.
/// `only_read`: it has not, whatever its method.
void fill_no_room(http::Exchange& exchange, bool only_read = false);

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain; charset=utf-8";
inline constexpr std::string_view kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

}  // namespace multiraft::rest
