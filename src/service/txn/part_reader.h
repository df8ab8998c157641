#pragma once
// What the replicas of one node contribute to reads of several ranges, and to reservations
// (keyspace/txn/README.md). It follows the rules of Service for threads and callbacks.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/field_codec.h"
#include "kv/txn/part_read.h"
#include "service/service.h"
#include "service/txn/reservation.h"

namespace multiraft::service {

class ChangeHistory;

struct PartRequest {
  /// The numbers are sent between nodes.
  enum class Action : uint8_t {
    kGuess,    ///< Reads the state of any replica, and does not wait for locks.
    kRead,     ///< A linearizable read, which takes a turn at the leader if it meets a lock.
    kReserve,  ///< Queues for `reservation` at the leader, and reads its state.
    kShorten,  ///< Lets `reservation` end after its time, or at once if that is 0.
  };
  /// An earlier result for the same selectors, which a kRead may confirm.
  struct Earlier {
    GroupId range{};
    uint64_t version = 0;
    kv::Revision revision{};
    std::vector<uint64_t> marks{};  ///< See marks_of().
    size_t bytes = 0;  ///< Of its rows, to measure the load of the range. It is not sent.
  };

  Action action = Action::kRead;
  std::vector<kv::Selector> selectors{};  ///< Without any, a kRead only shows a majority.
  uint32_t bytes_max = kv::kPartBytesMax;
  Earlier earlier{};
  Reservation reservation{};
};
constexpr PartRequest::Action last_of(PartRequest::Action) { return PartRequest::Action::kShorten; }

template <class Io, MaybeConst<PartRequest> T>
void fields(Io& io, T& request) {
  auto& earlier = request.earlier;
  auto& reservation = request.reservation;
  io(request.action, request.selectors, request.bytes_max);
  io.require(request.selectors.size() <= limits::kTransactionItemsMax);
  io.require(request.bytes_max <= kv::kPartBytesMax);
  if (request.action == PartRequest::Action::kRead) {
    io(earlier.range, earlier.version, earlier.revision, earlier.marks);
    io.require(earlier.marks.size() == (earlier.range ? request.selectors.size() : 0));
  } else if (request.action != PartRequest::Action::kGuess) {
    io(reservation.id, reservation.hold_ms, reservation.age_ms, reservation.coordinator);
    io.require(reservation.id != 0 && reservation.id <= Reservation::kIdMax);
    io.require(reservation.hold_ms <= Reservation::kHoldMsMax);
  }
}

struct PartAnswer {
  kv::PartRows part;
  bool is_reserved = false;
  std::shared_ptr<const MemoryCharge> charge{};  ///< Counts the rows while they are in use.
};

/// For each selector, the revision of its key, or the number of keys in its span.
std::vector<uint64_t> marks_of(const std::vector<kv::Selector>& selectors,
                               const kv::PartRows& part);
/// True if the earlier read has a span or a missing key, whose changes only the history shows.
bool needs_history(const PartRequest& request);
/// Turns `part` into kUnchanged if its keys have had the rows of the earlier read all the time.
/// `history` is that of the range, or null.
void confirm(const PartRequest& request, GroupId range, const ChangeHistory* history,
             kv::PartRows& part);

class PartReader {
 public:
  virtual ~PartReader() = default;
  /// The caller must be authorized already.
  virtual void read_part(const Caller& caller, GroupId range,
                         std::shared_ptr<const PartRequest> request,
                         Callback<void(Reply<PartAnswer>)> done) = 0;
};

}  // namespace multiraft::service
