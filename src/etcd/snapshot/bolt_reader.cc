#include "etcd/snapshot/bolt_reader.h"

#include <absl/strings/str_cat.h>

#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/limits.h"

namespace multiraft::etcd_snapshot {
namespace {

/// bbolt keeps up to four records in a leaf however large they are, and etcd recommends values of
/// at most 10 MiB.
constexpr uint64_t kLeafBytesMax = 48 * limits::kMiB;
/// For branches, and for the leaves that list the buckets.
constexpr uint64_t kIndexBytesMax = 256 * limits::kKiB;
constexpr size_t kBoltKeyBytesMax = 32'768;
constexpr int kDepthMax = 32;

Status damaged_page(uint64_t id, const char* what) {
  return damaged(absl::StrCat("page ", id, " ", what));
}

}  // namespace

Status damaged(std::string_view cause) {
  return {StatusCode::kCorruption, "the snapshot is damaged: " + std::string(cause) +
                                       "; copy the file again, or save a new snapshot"};
}

Result<std::string> read_bytes(env::File& file, uint64_t offset, size_t bytes) {
  std::string buffer(bytes, '\0');
  const Result<size_t> read = file.read_at(offset, std::span(buffer));
  if (!read) return read.status();
  buffer.resize(*read);
  return buffer;
}

Status BoltReader::open() {
  // The place of the second meta page depends on the page size, which is unknown if the first one
  // is damaged. In that case all sizes are tried.
  std::optional<BoltMeta> newest;
  for (uint32_t offset = 0; offset <= kPageBytesMax; offset = offset ? 2 * offset : kPageBytesMin) {
    if (newest && offset != newest->page_bytes) continue;
    const Result<std::string> bytes = read_bytes(file_, offset + kPageHeaderBytes, kMetaBytes);
    if (!bytes) return bytes.status();
    const std::optional<BoltMeta> meta = decode_bolt_meta(*bytes);
    if (!meta || (offset != 0 && offset != meta->page_bytes)) continue;
    if (!newest || meta->transaction > newest->transaction) newest = meta;
  }
  if (!newest) return damaged("neither of its meta pages is valid");
  meta_ = *newest;
  const Result<uint64_t> size = file_.size();
  if (!size) return size.status();
  if (*size / meta_.page_bytes >= meta_.pages) return Status::ok();
  return damaged(absl::StrCat("it is truncated after ", *size / meta_.page_bytes, " of ",
                              meta_.pages, " pages"));
}

Result<bool> BoltReader::for_each(std::string_view bucket, Visit visit) const {
  std::optional<std::string> found;
  const auto find = [&](std::string_view name, std::string_view value) {
    if (name == bucket) found = value;
    return Status::ok();
  };
  Walk buckets{find, kBucketFlag, meta_.pages};
  MR_RETURN_IF_ERROR(walk_page(buckets, meta_.root, 0));
  if (!found) return false;

  ByteReader in(*found);
  const uint64_t root = in.u64();
  in.u64();  // etcd does not use the sequence number of a bucket.
  Walk records{visit, 0, meta_.pages};
  // A small bucket has no page of its own. Its only leaf follows inline.
  MR_RETURN_IF_ERROR(root == 0 ? walk_node(records, in.bytes(in.remaining()), 0)
                               : walk_page(records, root, 0));
  return true;
}

Status BoltReader::walk_page(Walk& walk, uint64_t id, int depth) const {
  if (id >= meta_.pages) return damaged_page(id, "is beyond the end of the database");
  Result<std::string> node = read_bytes(file_, id * meta_.page_bytes, meta_.page_bytes);
  if (!node) return node.status();
  const PageHeader header = decode_page_header(*node);
  const uint64_t pages = uint64_t{header.overflow} + 1;
  if (header.id != id || pages > meta_.pages - id) return damaged_page(id, "has an invalid header");
  if (pages > walk.pages_left || depth > kDepthMax) return damaged_page(id, "is part of a cycle");
  walk.pages_left -= pages;
  const bool has_records = header.type == PageType::kLeaf && walk.leaf_flags == 0;
  const uint64_t bytes = pages * meta_.page_bytes;
  if (bytes > (has_records ? kLeafBytesMax : kIndexBytesMax)) {
    return {StatusCode::kTooLarge,
            absl::StrCat("page ", id, " has ", bytes,
                         " bytes, which is too large; delete the largest values in etcd, compact "
                         "it, and save a new snapshot")};
  }
  if (pages > 1) node = read_bytes(file_, id * meta_.page_bytes, bytes);
  if (!node) return node.status();
  return walk_node(walk, *node, depth);
}

Status BoltReader::walk_node(Walk& walk, std::string_view node, int depth) const {
  const PageHeader header = decode_page_header(node);
  const bool is_leaf = header.type == PageType::kLeaf;
  if (!is_leaf && (header.type != PageType::kBranch || header.elements == 0)) {
    return damaged_page(header.id, "is neither a branch nor a leaf");
  }
  uint64_t used = kPageHeaderBytes + header.elements * kElementBytes;
  if (used > node.size()) return damaged_page(header.id, "has too many elements");
  for (size_t i = 0; i < header.elements; ++i) {
    const uint64_t at = kPageHeaderBytes + i * kElementBytes;
    ByteReader element(node.substr(at, kElementBytes));
    if (!is_leaf) {
      element.u64();  // The key of a branch only serves searches.
      MR_RETURN_IF_ERROR(walk_page(walk, element.u64(), depth + 1));
      continue;
    }
    const uint32_t flags = element.u32();
    const uint64_t key_at = at + element.u32();
    const uint64_t key_bytes = element.u32();
    const uint64_t value_bytes = element.u32();
    // Elements must not overlap, or a small file could stand for any amount of data.
    if (flags != walk.leaf_flags || key_at < used || key_bytes > kBoltKeyBytesMax ||
        key_at + key_bytes + value_bytes > node.size()) {
      return damaged_page(header.id, "has an invalid element");
    }
    used = key_at + key_bytes + value_bytes;
    const std::string_view key = node.substr(key_at, key_bytes);
    if (key <= walk.last_key) return damaged_page(header.id, "has keys that are out of order");
    walk.last_key = key;
    MR_RETURN_IF_ERROR(walk.visit(key, node.substr(key_at + key_bytes, value_bytes)));
  }
  return Status::ok();
}

}  // namespace multiraft::etcd_snapshot
