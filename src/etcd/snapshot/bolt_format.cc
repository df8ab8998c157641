#include "etcd/snapshot/bolt_format.h"

#include <bit>

#include "base/field_codec.h"

namespace multiraft::etcd_snapshot {
namespace {

constexpr uint32_t kBoltVersion = 2;

uint64_t fnv1a(std::string_view bytes) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : bytes) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

}  // namespace

std::string encode_page_header(const PageHeader& header) {
  return encode_fields(header.id, static_cast<uint16_t>(header.type), header.elements,
                       header.overflow);
}

PageHeader decode_page_header(std::string_view page) {
  ByteReader in(page);
  return {in.u64(), static_cast<PageType>(in.u16()), in.u16(), in.u32()};
}

std::string encode_bolt_meta(const BoltMeta& meta) {
  const uint32_t flags = 0;
  const uint64_t sequence = 0;
  const std::string body =
      encode_fields(kBoltMagic, kBoltVersion, meta.page_bytes, flags, meta.root, sequence,
                    meta.freelist, meta.pages, meta.transaction);
  return body + encode_fields(fnv1a(body));
}

std::optional<BoltMeta> decode_bolt_meta(std::string_view bytes) {
  BoltMeta meta;
  uint32_t magic = 0, version = 0, flags = 0;
  uint64_t sequence = 0, checksum = 0;
  const bool is_valid =
      decode_fields(bytes, magic, version, meta.page_bytes, flags, meta.root, sequence,
                    meta.freelist, meta.pages, meta.transaction, checksum) &&
      magic == kBoltMagic && version == kBoltVersion &&
      checksum == fnv1a(bytes.substr(0, kMetaBytes - sizeof checksum)) &&
      std::has_single_bit(meta.page_bytes) && meta.page_bytes >= kPageBytesMin &&
      meta.page_bytes <= kPageBytesMax;
  return is_valid ? std::optional(meta) : std::nullopt;
}

}  // namespace multiraft::etcd_snapshot
