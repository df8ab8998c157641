#pragma once
// The client's decisions, as pure functions. clients/policy.json has the rules, and says where this
// client differs from the libraries.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "env/clock.h"

namespace multiraft::client::policy {

inline constexpr int64_t kProbeAfterNs = 500 * env::kMillisecond;
inline constexpr int64_t kDownAfterNs = 1'500 * env::kMillisecond;
inline constexpr int64_t kLossMemoryNs = 30 * env::kSecond;
inline constexpr int64_t kTrialNs = 30 * env::kSecond;

/// A response, and the state of its call.
struct Refusal {
  int status = 0;
  std::string_view code{};     ///< Empty unless the response is a node's problem document.
  std::string_view outcome{};  ///< Of that document; may be empty.
  bool is_write = false;
  bool may_retry = true;           ///< As Request::retry.
  bool may_retry_in_doubt = true;  ///< The client has set the Idempotency-Time of the write.
  bool has_new_credentials = false;
};

enum class Action : uint8_t {
  kRetry,
  kRedirect,
  kEnd,          ///< The response holds for all attempts of the call.
  kAwaitOthers,  ///< The call sends nothing more, but an open attempt may still succeed.
};

struct Reaction {
  Action action = Action::kEnd;
  bool is_in_doubt = false;  ///< This attempt of a write may have been applied.
  bool needs_new_connection = false;
};

/// Also takes a successful response, which ends the call.
Reaction on_refusal(const Refusal& refusal);
/// True if the same request may be served later, or by another node.
bool is_temporary(int status, std::string_view code);
/// True if a node says that it has not applied the request.
bool is_not_applied(int status, std::string_view code, std::string_view outcome);

/// For how much longer a call may start a retry or a hedge. Not positive if it is too late.
int64_t time_to_retry_ns(int64_t left_ns, int64_t timeout_ns);
/// The value of Multiraft-Timeout.
int64_t node_timeout_ms(int64_t left_ns);
/// The pause before another round, after this many earlier pauses.
int64_t pause_ns(uint32_t failures, std::string_view retry_after);

/// An attempt that gets no response, and what is known of its address.
struct Silence {
  int64_t timeout_ns = 0;
  uint32_t hedges = 0;  ///< Earlier ones of the call.
  int64_t usual_ns = 0;
  bool is_connected = true;
  bool is_proxy = false;
  bool loses_requests = false;
  bool has_stalled = false;  ///< As in NodeMemory.
  bool is_down = false;
  bool is_ready = false;  ///< The node keeps responding to /readyz.
  bool is_heavy = false;  ///< A second copy is costly, as of an upload or a backup.
  bool is_long_work = false;

  /// Only then does a probe say something about the attempt. Connecting has a limit of its own.
  bool is_at_node() const {
    return is_connected && !is_proxy && !loses_requests && (!has_stalled || is_long_work);
  }
};

/// After how much silence the call sends another attempt.
int64_t hedge_after_ns(const Silence& silence);
bool has_room(size_t open_attempts);
/// A hedge has taken `took_ns`, and the oldest attempt is still silent. True if that shows that
/// their address loses requests.
bool shows_loss(int64_t took_ns, int64_t silent_ns, bool is_same_address);
/// The moving average after a served attempt. It is 0 before the first one.
int64_t usual_time_ns(int64_t usual_ns, int64_t took_ns);

/// What a node has done to the call for which the client leaves it, and what it did before.
struct Leaving {
  bool is_silent = false;
  int64_t waited_ns = 0;      ///< For the failure of the attempt.
  int64_t last_pause_ns = 0;  ///< 0 if the node was never left.
  bool is_avoided = false;    ///< That pause has not ended.
  int64_t used_ns = 0;        ///< Since the client has returned to the node.
};

struct Avoidance {
  bool has_stalled = false;
  int64_t pause_ns = 0;
};

Avoidance on_leaving(const Leaving& leaving);

}  // namespace multiraft::client::policy
