#pragma once
// What the ranges that a node leads keep for snapshots and feeds. It is a part of the node's
// SelfReport, and the reports of all nodes add up to the figures of the cluster.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

/// Why a feed was lost. The numbers are sent between nodes.
enum class FeedLoss : uint8_t { kUnknown, kHistoryLimit, kDiskSpace, kLargeWrite };
constexpr FeedLoss last_of(FeedLoss) { return FeedLoss::kLargeWrite; }

struct HistoryReport {
  struct Feed {
    uint64_t number = 0;
    uint64_t bytes = 0;
    uint64_t lag_seconds = 0;
    bool is_lagging = false;  ///< It has used half of a limit at which it would be dropped.
    /// Set if a range lacks its pin: the feed's count of pinnings before that range was read.
    std::optional<uint64_t> lost_after = {};

    static constexpr size_t kEncodedBytesMin = 26;
    friend bool operator==(const Feed&, const Feed&) = default;
  };
  /// The saved rows that these ranges take on one of their members.
  struct Share {
    NodeId node;
    uint64_t bytes = 0;
    uint64_t oldest_ms = 0;  ///< When the oldest of them was saved, in the cluster's time.

    static constexpr size_t kEncodedBytesMin = 24;
    friend bool operator==(const Share&, const Share&) = default;
  };
  /// The reporting node has dropped a pin of this feed while it had this count of pinnings.
  struct Loss {
    uint64_t number = 0;
    uint64_t pinnings = 0;
    FeedLoss cause = FeedLoss::kUnknown;

    static constexpr size_t kEncodedBytesMin = 17;
    friend bool operator==(const Loss&, const Loss&) = default;
  };
  /// The part of a shared feed that holds the change of Feed::lag_seconds.
  struct SlowestPart {
    uint64_t number = 0;
    uint32_t part = 0;

    static constexpr size_t kEncodedBytesMin = 12;
    friend bool operator==(const SlowestPart&, const SlowestPart&) = default;
  };

  /// The saved rows for which the reporting node has room, in all its replicas. 0: no limit.
  uint64_t node_bytes_max = 0;
  std::vector<Feed> feeds = {};    ///< Only those that hold rows or are lost.
  std::vector<Share> shares = {};  ///< Only those that are not empty.
  std::vector<Loss> losses = {};   ///< SelfReport encodes them apart from the other fields.
  /// What `node_bytes_max` is once the node's space is short. 0 unless that is near, or has
  /// happened. It is a tagged field of the SelfReport.
  uint64_t short_bytes_max = 0;
  std::vector<SlowestPart> slowest_parts = {};  ///< It is a tagged field too.

  friend bool operator==(const HistoryReport&, const HistoryReport&) = default;
};

template <class Io, MaybeConst<HistoryReport::Feed> T>
void fields(Io& io, T& feed) {
  io(feed.number, feed.bytes, feed.lag_seconds, feed.is_lagging, feed.lost_after);
}

template <class Io, MaybeConst<HistoryReport::Share> T>
void fields(Io& io, T& share) {
  io(share.node, share.bytes, share.oldest_ms);
}

template <class Io, MaybeConst<HistoryReport::Loss> T>
void fields(Io& io, T& loss) {
  io(loss.number, loss.pinnings, loss.cause);
}

template <class Io, MaybeConst<HistoryReport::SlowestPart> T>
void fields(Io& io, T& slowest) {
  io(slowest.number, slowest.part);
}

template <class Io, MaybeConst<HistoryReport> T>
void fields(Io& io, T& report) {
  io(report.node_bytes_max, report.feeds, report.shares);
}

}  // namespace multiraft::nodes
