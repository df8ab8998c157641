#pragma once
// The parts of bbolt's file format that reader and writer share (docs/formats/etcd-snapshot.md).

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::etcd_snapshot {

inline constexpr uint32_t kBoltMagic = 0xED0CDAED;
inline constexpr size_t kPageHeaderBytes = 16;
inline constexpr size_t kElementBytes = 16;
inline constexpr size_t kMetaBytes = 64;
inline constexpr uint32_t kPageBytesMin = 512;
inline constexpr uint32_t kPageBytesMax = 65'536;
/// The flag of a leaf element whose value describes a bucket.
inline constexpr uint32_t kBucketFlag = 1;

enum class PageType : uint16_t { kBranch = 1, kLeaf = 2, kMeta = 4, kFreelist = 16 };

struct PageHeader {
  uint64_t id = 0;
  PageType type = PageType::kLeaf;
  uint16_t elements = 0;
  uint32_t overflow = 0;  ///< The number of further pages that belong to this one.
};
std::string encode_page_header(const PageHeader& header);
/// Missing bytes are read as zeros.
PageHeader decode_page_header(std::string_view page);

struct BoltMeta {
  uint32_t page_bytes = 0;
  uint64_t root = 0;
  uint64_t freelist = 0;
  uint64_t pages = 0;
  uint64_t transaction = 0;
};
std::string encode_bolt_meta(const BoltMeta& meta);
/// Returns nullopt unless magic, version, page size and checksum are valid.
std::optional<BoltMeta> decode_bolt_meta(std::string_view bytes);

}  // namespace multiraft::etcd_snapshot
