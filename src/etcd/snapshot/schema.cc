#include "etcd/snapshot/schema.h"

#include "base/field_codec.h"
#include "etcd/mvcc/command.h"

namespace multiraft::etcd_snapshot {

std::string encode_revision(mvcc::Position position) {
  return encode_fields(__builtin_bswap64(static_cast<uint64_t>(position.revision)), '_',
                       __builtin_bswap64(position.number));
}

std::optional<RevisionKey> decode_revision(std::string_view bytes) {
  ByteReader in(bytes);
  const auto revision = static_cast<int64_t>(__builtin_bswap64(in.u64()));
  const bool has_separator = in.u8() == '_';
  const uint64_t number = __builtin_bswap64(in.u64());
  const std::string_view mark = in.bytes(in.remaining());
  if (in.failed() || !has_separator || (!mark.empty() && mark != "t")) return std::nullopt;
  if (revision < 0 || revision > mvcc::kFirstRevisionMax || number > UINT32_MAX)
    return std::nullopt;
  return RevisionKey{{revision, static_cast<uint32_t>(number)}, !mark.empty()};
}

std::optional<mvcc::Version> parse_key_value(std::string_view bytes) {
  ByteReader in(bytes);
  const auto varint = [&in] {
    uint64_t number = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const uint8_t byte = in.u8();
      number |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return number;
    }
    in.fail();
    return number;
  };
  using Fields = mvccpb::KeyValue;
  constexpr uint64_t kLengthDelimited = 2;
  mvcc::Version version;
  while (in.remaining() > 0) {
    const uint64_t tag = varint();
    const uint64_t number = varint();
    switch (tag) {
      case Fields::kKeyFieldNumber << 3 | kLengthDelimited:
        version.key = in.bytes(number);
        break;
      case Fields::kValueFieldNumber << 3 | kLengthDelimited:
        version.value = in.bytes(number);
        break;
      case Fields::kCreateRevisionFieldNumber << 3:
        version.head.create_revision = static_cast<int64_t>(number);
        break;
      case Fields::kModRevisionFieldNumber << 3:
        version.head.position.revision = static_cast<int64_t>(number);
        break;
      case Fields::kVersionFieldNumber << 3:
        version.head.version = static_cast<int64_t>(number);
        break;
      case Fields::kLeaseFieldNumber << 3:
        version.head.lease = static_cast<int64_t>(number);
        break;
      default:
        in.fail();
    }
  }
  return in.failed() ? std::nullopt : std::optional(version);
}

}  // namespace multiraft::etcd_snapshot
