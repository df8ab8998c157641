#include "nodes/gossip/packet.h"

#include <openssl/evp.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <memory>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/typed_text.h"

namespace multiraft::nodes::gossip {
namespace {

constexpr uint32_t kMagic = 0x5047524d;  // "MRGP"
constexpr uint8_t kVersion = 1;
constexpr uint8_t kSealed = 1;
/// After magic, version, flags and cluster.
constexpr size_t kNonceAt = 4 + 1 + 1 + 8;
/// Session and sequence number; unique for each packet.
constexpr size_t kNonceBytes = 8 + 4;
constexpr size_t kHeaderBytes = kNonceAt + kNonceBytes;
constexpr size_t kTagBytes = 16;
constexpr size_t kCrcBytes = 4;
constexpr size_t kNodeBytes = 4;
static_assert(kHeaderBytes + kTagBytes + kNodeBytes == kPacketOverheadBytes);

/// Number of sessions to remember. Above it, the least recently used one is forgotten.
constexpr size_t kSessionsMax = 4 * limits::kNodesMax;

using Context = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;

const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* bytes_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

/// Returns the ciphertext with its tag. The header is authenticated as well.
std::string seal(const Key& key, std::string_view header, std::string_view plain) {
  const Context context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  std::string out(plain.size() + kTagBytes, '\0');
  int n = 0;
  const bool ok = context &&
                  EVP_EncryptInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, key.data(),
                                     bytes_of(header.substr(kNonceAt))) == 1 &&
                  EVP_EncryptUpdate(context.get(), nullptr, &n, bytes_of(header),
                                    static_cast<int>(header.size())) == 1 &&
                  EVP_EncryptUpdate(context.get(), bytes_of(out), &n, bytes_of(plain),
                                    static_cast<int>(plain.size())) == 1 &&
                  EVP_EncryptFinal_ex(context.get(), bytes_of(out) + n, &n) == 1 &&
                  EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes,
                                      bytes_of(out) + plain.size()) == 1;
  MR_ASSERT_MSG(ok, "OpenSSL does not encrypt");
  return out;
}

bool open(const Key& key, std::string_view header, std::string_view sealed, std::string& plain) {
  const Context context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  const std::string_view cipher = sealed.substr(0, sealed.size() - kTagBytes);
  std::string tag(sealed.substr(cipher.size()));
  plain.assign(cipher.size(), '\0');
  int n = 0;
  return context &&
         EVP_DecryptInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, key.data(),
                            bytes_of(header.substr(kNonceAt))) == 1 &&
         EVP_DecryptUpdate(context.get(), nullptr, &n, bytes_of(header),
                           static_cast<int>(header.size())) == 1 &&
         EVP_DecryptUpdate(context.get(), bytes_of(plain), &n, bytes_of(cipher),
                           static_cast<int>(cipher.size())) == 1 &&
         EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1 &&
         EVP_DecryptFinal_ex(context.get(), bytes_of(plain) + n, &n) == 1;
}

bool parse_key(std::string_view line, Key& key) {
  if (line.size() != 2 * key.size()) return false;
  for (size_t i = 0; i < key.size(); ++i) {
    const char* digits = line.data() + 2 * i;
    if (std::from_chars(digits, digits + 2, key[i], 16).ptr != digits + 2) return false;
  }
  return true;
}

}  // namespace

Result<std::vector<Key>> parse_keys(std::string_view text) {
  const Result<std::vector<TypedLine>> lines = typed_lines(text);
  if (!lines) return lines.status();
  std::vector<Key> keys;
  for (const TypedLine& line : *lines) {
    const Result<std::string_view> digits = typed_value(line.text);
    if (!digits || !parse_key(*digits, keys.emplace_back())) {
      return Status(
          StatusCode::kInvalidArgument,
          "line " + std::to_string(line.number) +
              ": a key must be 64 hexadecimal digits, as `openssl rand -hex 32` prints them");
    }
  }
  if (keys.empty()) return Status(StatusCode::kInvalidArgument, "the file contains no key");
  return keys;
}

std::string_view refusal_name(Refusal refusal) {
  static constexpr std::string_view kNames[] = {
      "none", "garbage", "oversized", "other_version", "other_cluster", "wrong_key", "replayed"};
  static_assert(std::size(kNames) == kRefusals);
  return kNames[static_cast<size_t>(refusal)];
}

bool ReplayGuard::is_new(uint64_t session, uint32_t sequence) {
  constexpr uint32_t kWindow = 64;
  if (windows_.size() >= kSessionsMax && !windows_.contains(session)) {
    windows_.erase(std::min_element(windows_.begin(), windows_.end(), [](auto& a, auto& b) {
      return a.second.used_at < b.second.used_at;
    }));
  }
  const auto [found, added] = windows_.try_emplace(session);
  Window& window = found->second;
  window.used_at = ++clock_;
  if (added || sequence > window.newest) {
    const uint32_t step = added ? kWindow : sequence - window.newest;
    window.seen = step >= kWindow ? 1 : (window.seen << step) | 1;
    window.newest = sequence;
    return true;
  }
  const uint32_t age = window.newest - sequence;
  if (age >= kWindow || (window.seen >> age & 1) != 0) return false;
  window.seen |= uint64_t{1} << age;
  return true;
}

PacketCodec::PacketCodec(ClusterId cluster, NodeId self, uint64_t session, std::vector<Key> keys)
    : cluster_(cluster), self_(self), session_(session), keys_(std::move(keys)) {}

std::string PacketCodec::pack(std::string_view message) {
  MR_ASSERT(message.size() <= kMessageBytesMax);
  // Happens after years. The next session number is not random, but hardly used by anybody else.
  if (++sequence_ == 0) ++session_;
  return pack_with(keys_, message);
}

std::string PacketCodec::pack_for_former(std::string_view message) const {
  MR_ASSERT(former_keys_.has_value());
  return pack_with(*former_keys_, message);
}

std::string PacketCodec::pack_with(const std::vector<Key>& keys, std::string_view message) const {
  std::string packet;
  ByteWriter out(packet);
  out.u32(kMagic);
  out.u8(kVersion);
  out.u8(keys.empty() ? 0 : kSealed);
  out.u64(cluster_.value);
  out.u64(session_);
  out.u32(sequence_);
  std::string plain;
  ByteWriter(plain).u32(static_cast<uint32_t>(self_.value));
  plain += message;
  if (!keys.empty()) {
    packet += seal(keys.front(), packet, plain);
    return packet;
  }
  packet += plain;
  out.u32(crc32c(packet));
  return packet;
}

Refusal PacketCodec::unpack(std::string_view datagram, Packet& packet) {
  if (datagram.size() > kPacketBytesMax) return Refusal::kOversized;
  if (datagram.size() < kHeaderBytes + kNodeBytes + kCrcBytes) return Refusal::kGarbage;
  const std::string_view header = datagram.substr(0, kHeaderBytes);
  const std::string_view rest = datagram.substr(kHeaderBytes);
  ByteReader in(header);
  if (in.u32() != kMagic) return Refusal::kGarbage;
  if (in.u8() != kVersion) return Refusal::kOtherVersion;
  const uint8_t flags = in.u8();
  if (flags > kSealed) return Refusal::kGarbage;
  if (ClusterId(in.u64()) != cluster_) return Refusal::kOtherCluster;
  const auto fits = [flags](const std::vector<Key>& keys) {
    return (flags == kSealed) != keys.empty();
  };
  if (!fits(keys_) && !(former_keys_ && fits(*former_keys_))) return Refusal::kWrongKey;
  std::string plain;
  if (flags == kSealed) {
    if (rest.size() < kTagBytes + kNodeBytes) return Refusal::kGarbage;
    const auto opens = [&](const std::vector<Key>& keys) {
      return std::any_of(keys.begin(), keys.end(),
                         [&](const Key& key) { return open(key, header, rest, plain); });
    };
    if (!opens(keys_) && !(former_keys_ && opens(*former_keys_))) return Refusal::kWrongKey;
  } else {
    const size_t checked = datagram.size() - kCrcBytes;
    if (ByteReader(datagram.substr(checked)).u32() != crc32c(datagram.substr(0, checked))) {
      return Refusal::kGarbage;
    }
    plain = rest.substr(0, rest.size() - kCrcBytes);
  }
  ByteReader content(plain);
  packet.from = NodeId(content.u32());
  if (!packet.from || packet.from.value > limits::kNodeIdMax || packet.from == self_) {
    return Refusal::kGarbage;
  }
  const uint64_t session = in.u64();
  const uint32_t sequence = in.u32();
  // The last check, because only authentic packets may change the window.
  if (!replays_.is_new(session, sequence)) return Refusal::kReplayed;
  packet.message = content.bytes(content.remaining());
  return Refusal::kNone;
}

}  // namespace multiraft::nodes::gossip
