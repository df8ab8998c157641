#pragma once
// What a store knows about itself and its leases, and what it answers.

#include <compare>
#include <cstdint>
#include <memory>

#include "etcd/api/errors.h"
#include "etcd/api/rpc.pb.h"
#include "etcd/mvcc/answer_memory.h"

namespace multiraft::mvcc {

/// The place of a change in the history. Revision 0: none.
struct Position {
  int64_t revision = 0;
  uint32_t number = 0;  ///< Counts the changes of the revision.
  friend auto operator<=>(const Position&, const Position&) = default;
};

/// What the registry says about a store; see encode_configure().
struct Settings {
  uint64_t id = 0;       ///< Another one for each store that is created or restored.
  uint64_t epoch = 0;    ///< Rises when writes may have been lost.
  uint64_t version = 0;  ///< Rises with every change.
  uint64_t quota_bytes = 0;
  friend bool operator==(const Settings&, const Settings&) = default;
};

struct Meta {
  int64_t revision = 0;  ///< 0: the store is not configured yet, and refuses everything else.
  int64_t compacted = 0;
  Position released{};  ///< The changes before it have lost the versions that they replaced.
  Position buried{};    ///< Keys whose last change is a deletion before it have no rows.
  uint64_t bytes_used = 0;
  uint64_t leases = 0;
  uint64_t renewals = 0;  ///< Counts all grants and renewals.
  Settings settings{};

  /// The alarm NOSPACE: puts and grants are refused.
  bool no_space() const { return bytes_used >= settings.quota_bytes; }
  /// True once the sweep has removed what a compaction at this revision has given up.
  bool swept(int64_t through) const { return through == 0 || released.revision > through; }
  /// The leader proposes encode_sweep() as long as this holds.
  bool needs_sweep() const { return !swept(compacted); }
  friend bool operator==(const Meta&, const Meta&) = default;
};

struct Lease {
  int64_t id = 0;
  int64_t ttl_s = 0;  ///< 0: there is no such lease, or no longer.
  /// Meta::renewals at its last grant or renewal: never the same twice, even if the id is.
  uint64_t renewals = 0;
  friend bool operator==(const Lease&, const Lease&) = default;
};

/// An error, or the response of a call.
struct Answer {
  etcd_api::Error error{};
  std::unique_ptr<google::protobuf::Message> response{};
  /// That of `response`. It has the revision; the caller adds the rest.
  etcdserverpb::ResponseHeader* header = nullptr;
  Charges charges{};  ///< To be kept until the encoded response is handed to its connection.

  /// Sets an empty response, and returns it.
  template <class Response>
  Response& begin(int64_t revision) {
    auto made = std::make_unique<Response>();
    Response& result = *made;
    header = result.mutable_header();
    header->set_revision(revision);
    response = std::move(made);
    return result;
  }
  /// Requires a response of this type.
  template <class Response>
  Response& as() const {
    return static_cast<Response&>(*response);
  }
};

}  // namespace multiraft::mvcc
