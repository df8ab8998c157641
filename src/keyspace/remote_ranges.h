#pragma once
// What one range can execute in one step, on this node or on another one, and its reply.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/call_operations.h"
#include "kv/command.h"
#include "kv/counter.h"
#include "service/history/range_history.h"
#include "service/service.h"
#include "service/txn/part_reader.h"

namespace multiraft::keyspace {

// -- Values of service::Error::reason, besides service::kRangeMoved. Nothing was applied.
/// kUnavailable: this node knows no range for the key.
inline constexpr std::string_view kNoOwner = "no_owner";
/// kConflict: the keys of a transaction are in several ranges.
inline constexpr std::string_view kCrossRange = "cross_range";

// -- Values of service::Error::reason with kUnknownOutcome. A further retry gets the same error.
/// The group no longer remembers the requests from the time of the first attempt.
inline constexpr std::string_view kIdempotencyKeyExpired = "idempotency_key_expired";
/// An earlier attempt was applied, but the group no longer has the values that it returned.
inline constexpr std::string_view kResponseExpired = "response_expired";

service::Error idempotency_key_expired_error();
service::Error operation_error(const kv::OperationFailure& failure);
/// Encodes a client's transaction, with strict puts if this cluster version allows them.
SharedBytes transaction_command(const kv::Transaction& transaction, uint32_t cluster_version);

/// The static text of a reason that another node has named; empty if requests for keys have no
/// such.
std::string_view known_reason(std::string_view name);

/// A reply, and the range that gave it. Its id is 0 if no range was found.
template <class T>
struct Routed : service::Reply<T> {
  service::KeyRange range{};
};

/// A request names keys, never a range: each node that gets it looks the range up itself. One for a
/// span of keys is executed only as far as that range reaches. An explicit group is named, and is
/// treated as a range that has all keys.
struct RangeRequest {
  enum class Kind : uint8_t {
    /// `command`, a put or a delete of `key`.
    kWrite = keys_operation::kWrite,
    /// Made by transaction_request().
    kTransaction = keys_operation::kTransaction,
    /// `key`, with `options`.
    kRead = keys_operation::kRead,
    /// `span`, with `options`: one page, or a count.
    kScan = keys_operation::kScan,
    /// The keys of `span`, with `token`.
    kErase = keys_operation::kErase,
    /// Makes `key` a border.
    kSplit = keys_operation::kSplit,
    /// `command`, a step of a transaction across ranges, for the range of `key`.
    kStep = keys_operation::kStep,
    // -- These need Feature::kPins, and so does ReadOptions::snapshot.
    /// `command`, a kv::PinCommand, for the keys of `span`.
    kPin = keys_operation::kPin,
    /// `span`, with `changes` and `options`: one page from the saved rows.
    kChanges = keys_operation::kChanges,
    /// `part`, for the range of `key`.
    kPart = keys_operation::kPart,
    /// `command`, a kv::FenceCommand, for the keys of `span`. It needs Feature::kWriteFences, and
    /// so does ScanQuery::fence_token.
    kFence = keys_operation::kFence,
  };
  Kind kind = Kind::kRead;
  std::string key{};
  SharedBytes command{};
  service::ScanQuery span{};
  service::ReadOptions options{};
  std::string token{};  ///< An idempotency key, or empty. That of kWrite is only in its command.
  // -- For kTransaction, whose `key` is its first one.
  std::string lowest_key{};
  std::string highest_key{};
  bool writes = false;
  // -- These reach other nodes in an envelope (docs/formats/wire.md).
  GroupId group{};                   ///< An explicit group; 0: the sharded keyspace.
  std::optional<kv::Stamp> stamp{};  ///< For kErase. Other kinds have it in their command.
  std::string tenant{};              ///< In a request from another node: whose it is.
  /// See kv::ChangesRequest.
  struct Changes {
    kv::Revision after{};
    kv::Revision through{};
    kv::Revision first_key_after{};
    uint64_t bytes_max = 0;
    // -- These need Feature::kCompactFeeds.
    kv::ChangesMode mode = kv::ChangesMode::kEveryChange;
    std::vector<uint64_t> feeds{};

    bool names_feeds() const { return mode != kv::ChangesMode::kEveryChange || !feeds.empty(); }
  };
  Changes changes{};
  std::shared_ptr<const service::PartRequest> part{};
  uint64_t reservation = 0;  ///< In a request from another node: its Caller::reservation.

  /// True if `command` is for all ranges of `span`. Any such command may be repeated.
  bool is_span_command() const { return kind == Kind::kPin || kind == Kind::kFence; }
  /// True if the group would refuse this request rather than apply it twice.
  bool is_stamped() const { return stamp || (kind != Kind::kStep && kv::is_stamped(command)); }
};

/// `command` is the encoded transaction.
RangeRequest transaction_request(const kv::Transaction& transaction, SharedBytes command);

/// A command as a client sends it, taken apart.
class ClientCommand {
 public:
  explicit ClientCommand(SharedBytes command);
  /// Null if it is malformed. Valid as long as this object.
  const kv::CommandView* view() const { return is_valid_ ? &view_ : nullptr; }

 private:
  SharedBytes payload_;
  kv::CommandView view_;
  bool is_valid_ = false;
};

/// WriteAnswer for kWrite, kTransaction, kErase, kStep, kPin and kFence; Done for kSplit.
using RangeAnswer = std::variant<service::Done, service::WriteAnswer, service::ReadAnswer,
                                 service::ScanAnswer, service::ChangesAnswer, service::PartAnswer>;
struct RangeReply : Routed<RangeAnswer> {
  /// Where the range ended within the span, in the direction of the request. Empty: it had all.
  std::string border;
};

/// Longer than the other node needs to give up.
inline constexpr int64_t kRemoteTimeoutNs = 20'000'000'000;

}  // namespace multiraft::keyspace
