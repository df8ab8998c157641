#pragma once
// The order in which the requests of one range get their keys.
//
// Each key has a line, in which the oldest request goes first: otherwise one that holds a key would
// wait for a whole line of newer ones, and waits would multiply. A request holds a key once it is
// compatible with the key's locks and with all requests ahead of it. So neighbours share a key, but
// nobody passes a request with which it conflicts.
//
// A request takes its keys in ascending order, and joins the line of a key only when it holds those
// below. It thus only waits for a key above all that it holds, and no deadlock is possible. For a
// span, it joins the line of the first key, and then those of the keys that are locked or have a
// line. It holds all keys that it has passed, so the same order applies.

#include <absl/container/inlined_vector.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "env/clock.h"
#include "kv/txn/span_cover.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {

class LockLines {
 public:
  class Request;

 private:
  struct Waiter {
    const Request* request;
    kv::LockMode mode;
  };
  using Lines = std::map<std::string, absl::InlinedVector<Waiter, 1>, std::less<>>;

 public:
  /// It must stay in place from advance() until leave().
  class Request {
   public:
    enum class Kind : uint8_t {
      kLocker,  ///< A step that takes locks.
      /// A read, or a command that takes no locks. These never wait for each other.
      kPassing,
      /// Other requests wait only for the first of the reservations in a line, because each of them
      /// lasts for a whole run of a client's function.
      kReservation,
    };
    Kind kind = Kind::kPassing;
    std::vector<kv::Claim> claims;  ///< Joined.
    env::MonotonicTime asked;       ///< Earlier than its arrival if it has waited elsewhere.
    std::optional<kv::TxnId> id;    ///< Of a kLock.
    bool yields_to_spans = true;

    /// The key at which it waits; null if it waits in no line.
    const std::string* awaited() const { return holds_joined_ ? nullptr : &joined_.back()->first; }
    /// How many others are in that line.
    size_t rivals() const { return holds_joined_ ? 0 : joined_.back()->second.size() - 1; }

   private:
    friend class LockLines;
    size_t begun_claims_ = 0;              ///< It has joined the lines of their first keys.
    std::vector<kv::Claim> passed_;        ///< The parts of its spans that it holds.
    std::vector<Lines::iterator> joined_;  ///< The lines in which it stands.
    bool holds_joined_ = true;             ///< Otherwise it waits for the last of them.
    bool is_behind_span_ = false;  ///< It waits in its last line only because of span_ahead().
  };

  /// True if the request holds all of its keys. `inherited` are the joined claims of a reservation
  /// that has just left: the request goes first for the claims that they cover.
  bool advance(Request& request, const kv::TxnTable& locks,
               std::span<const kv::Claim> inherited = {});
  void leave(Request& request);
  /// True if a request that conflicts with this claim waits for one of its keys.
  bool is_awaited(const kv::Claim& claim) const;

 private:
  bool is_turn(const Request& request, const kv::TxnTable& locks) const;
  /// Moves on within a span, and returns the key whose line the request must join next.
  std::optional<std::string> pass_free_keys(Request& request, const kv::Claim& span,
                                            const kv::TxnTable& locks);
  /// The key at which the request should wait before its next claim; null if there is none.
  const std::string* span_ahead(const Request& request, const kv::TxnTable& locks) const;
  void join_line(Request& request, std::string key, kv::LockMode mode, bool goes_first);
  void leave_last_line(Request& request);
  void hold_span(Request& request, const kv::Claim& span, std::string_view end);

  Lines lines_;
  /// The parts of spans that requests hold, by whether they are passing, and whether they write.
  std::array<std::array<kv::SpanCover, 2>, 2> passed_;
  std::vector<const Request*> within_spans_;  ///< Those that wait in the middle of a span.
};

}  // namespace multiraft::service
