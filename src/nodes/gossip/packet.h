#pragma once
// Gossip datagrams: encryption, and detection of packets that must be ignored.
// docs/formats/gossip.md describes the bytes.

#include <absl/container/flat_hash_map.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::nodes::gossip {

/// Fits into one packet on every network, including the headers of IPv6 and one or two tunnels.
inline constexpr size_t kPacketBytesMax = 1'400;
inline constexpr size_t kPacketOverheadBytes = 46;
inline constexpr size_t kMessageBytesMax = kPacketBytesMax - kPacketOverheadBytes;

/// A 256-bit key that all nodes of a cluster share.
using Key = std::array<unsigned char, 32>;
/// Reads one key per line, as 64 hexadecimal digits. Ignores empty lines and lines that begin with
/// #. kInvalidArgument names the line.
Result<std::vector<Key>> parse_keys(std::string_view text);

/// Why a datagram was ignored.
enum class Refusal : uint8_t {
  kNone,
  kGarbage,       ///< Not gossip, or damaged.
  kOversized,     ///< Larger than any valid packet.
  kOtherVersion,  ///< A protocol version that this program does not know.
  kOtherCluster,
  kWrongKey,  ///< Encrypted with another key, or only one of both sides encrypts.
  kReplayed,  ///< The same packet arrived before.
};
inline constexpr size_t kRefusals = 7;
std::string_view refusal_name(Refusal refusal);

struct Packet {
  NodeId from;
  std::string message;
};

/// Remembers received packets. A packet older than the last 64 of its sender counts as
/// received.
class ReplayGuard {
 public:
  /// `session` is a random number of the sending process.
  bool is_new(uint64_t session, uint32_t sequence);

 private:
  struct Window {
    uint32_t newest = 0;
    uint64_t seen = 0;  ///< Bit i stands for packet newest - i.
    uint64_t used_at = 0;
  };
  absl::flat_hash_map<uint64_t, Window> windows_;
  uint64_t clock_ = 0;
};

/// Packs and unpacks the datagrams of one process. With keys, all packets are encrypted and
/// authenticated (AES-256-GCM). The first key encrypts and any of them can decrypt, so keys can be
/// replaced while the cluster is running.
class PacketCodec {
 public:
  /// `session` must be a new random number for each object: if a session were repeated with the
  /// same key, both packets could be decrypted.
  PacketCodec(ClusterId cluster, NodeId self, uint64_t session, std::vector<Key> keys);

  std::string pack(std::string_view message);
  Refusal unpack(std::string_view datagram, Packet& packet);

  void set_keys(std::vector<Key> keys) { keys_ = std::move(keys); }
  /// While a cluster gets new keys by restarts: packets with the keys of the nodes that were not
  /// restarted yet are accepted too. Without any, these are unencrypted packets.
  void set_former_keys(std::vector<Key> keys) { former_keys_ = std::move(keys); }
  bool has_former_keys() const { return former_keys_.has_value(); }
  /// The message of the last pack() once more, for those nodes. Others take it for a replay.
  std::string pack_for_former(std::string_view message) const;

 private:
  std::string pack_with(const std::vector<Key>& keys, std::string_view message) const;

  const ClusterId cluster_;
  const NodeId self_;
  uint64_t session_;
  uint32_t sequence_ = 0;
  std::vector<Key> keys_;
  std::optional<std::vector<Key>> former_keys_;
  ReplayGuard replays_;
};

}  // namespace multiraft::nodes::gossip
