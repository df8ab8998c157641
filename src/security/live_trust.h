#pragma once
// The Trust that is in force on a node, and the check that keeps open connections subject to it.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "env/clock.h"
#include "security/expiry.h"
#include "security/tls_context.h"
#include "security/trust.h"

namespace multiraft::security {

/// Thread-safe. Shared by a node and its connections, all of which the clock must outlive.
class LiveTrust {
 public:
  explicit LiveTrust(const env::Clock& clock) : clock_(clock) {}

  Trust get() const;
  /// Keeps Trust::is_behind, which another thread decides.
  void set(Trust trust);
  void set_behind(bool is_behind);
  /// The time is one of Clock::now_since_boot(), which includes a suspension of the machine.
  void set_watched_until(env::MonotonicTime time) { watched_until_ns_ = time.ns; }
  /// True if that thread has not run in time. Ask this first, because the thread calls set_behind()
  /// before it extends the time.
  bool is_unwatched() const { return clock_.now_since_boot().ns >= watched_until_ns_; }
  /// Grows with every change.
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }
  const env::Clock& clock() const { return clock_; }
  ClientExpiries& client_expiries() const { return client_expiries_; }

 private:
  const env::Clock& clock_;
  std::atomic<uint64_t> generation_{1};
  std::atomic<int64_t> watched_until_ns_{INT64_MAX};
  mutable ClientExpiries client_expiries_;
  mutable Mutex mutex_;
  Trust trust_ MR_GUARDED_BY(mutex_);
};

/// The judge of a TlsContext on a node. Every peer that it accepts gets a PeerCheck.
struct PeerJudge {
  std::shared_ptr<const LiveTrust> trust;
  Audience audience = {};
  /// Only for connections that this node opens: the fingerprint of the certificate that it shows.
  std::string outgoing_key = {};

  Judgement operator()(X509* leaf, STACK_OF(X509) * others) const;
};

/// Belongs to one connection. While the trust does not change, a call takes no lock.
class PeerCheck {
 public:
  /// The connection ends after `valid_until`, in seconds since 1970, if there is one.
  PeerCheck(PeerJudge judge, Identification peer, std::optional<int64_t> valid_until);

  /// An error means that the connection must carry no more data.
  Status check();
  /// As in env::AuthenticatedStream.
  bool is_outdated();
  /// When to call check() if the connection stays idle.
  env::MonotonicTime next_check_at() const;

 private:
  void refresh();

  const PeerJudge judge_;
  const Identification peer_;
  const std::optional<int64_t> valid_until_;
  uint64_t generation_ = 0;
  bool is_outdated_ = false;
  std::string objection_;
  std::optional<env::MonotonicTime> ends_at_;  ///< Set if there is an objection.
};

}  // namespace multiraft::security
