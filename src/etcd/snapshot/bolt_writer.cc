#include "etcd/snapshot/bolt_writer.h"

#include <span>
#include <utility>

#include "base/field_codec.h"
#include "etcd/snapshot/bolt_format.h"

namespace multiraft::etcd_snapshot {
namespace {

/// A node is padded to whole pages, so nodes of several pages waste less of the file.
constexpr size_t kPagesPerNode = 4;
/// bbolt panics when it rebalances a node that has no sibling.
constexpr size_t kChildrenMin = 2;
constexpr uint64_t kFreelistPage = 2;

}  // namespace

std::string first_pages(const BoltLayout& layout) {
  std::string out;
  for (uint64_t id = 0; id < kFreelistPage; ++id) {
    out += encode_page_header({id, PageType::kMeta});
    out += encode_bolt_meta({layout.page_bytes, layout.root, kFreelistPage, layout.pages, id});
    out.resize((id + 1) * layout.page_bytes);
  }
  out += encode_page_header({kFreelistPage, PageType::kFreelist});
  out.resize(BoltWriter::kFirstPage * layout.page_bytes);
  return out;
}

void BoltWriter::add(std::string_view key, std::string value, std::string& out) {
  push(0, {std::string(key), std::move(value)}, out);
}

void BoltWriter::push(size_t level, Element element, std::string& out) {
  if (level == levels_.size()) levels_.emplace_back();
  Node& node = levels_[level];
  const size_t added = kElementBytes + element.key.size() + element.value.size();
  node.bytes += added;
  node.elements.push_back(std::move(element));
  // The node ends if another element of this size would not fit.
  if (kPageHeaderBytes + node.bytes + added <= kPagesPerNode * page_bytes_) return;
  // A branch holds back enough children for its successor, which may get no others.
  const size_t held_back = level == 0 ? 0 : kChildrenMin;
  if (node.elements.size() >= 2 * held_back)
    write_node(level, node.elements.size() - held_back, out);
}

void BoltWriter::write_node(size_t level, size_t count, std::string& out) {
  Node& node = levels_[level];
  const std::span<const Element> elements(node.elements.data(), count);
  size_t bytes = count * kElementBytes;
  for (const Element& element : elements) bytes += element.key.size() + element.value.size();
  const size_t pages = (kPageHeaderBytes + bytes + page_bytes_ - 1) / page_bytes_;
  const size_t end = out.size() + pages * page_bytes_;
  out.reserve(end);

  ByteWriter page(out);
  page.bytes(encode_page_header({next_page_, level == 0 ? PageType::kLeaf : PageType::kBranch,
                                 static_cast<uint16_t>(count), static_cast<uint32_t>(pages - 1)}));
  size_t key_at = out.size() + count * kElementBytes;
  for (const Element& element : elements) {
    const auto distance = static_cast<uint32_t>(key_at - out.size());
    const auto key_bytes = static_cast<uint32_t>(element.key.size());
    FieldEncoder io{page};
    if (level == 0) {
      io(leaf_flags_, distance, key_bytes, static_cast<uint32_t>(element.value.size()));
    } else {
      io(distance, key_bytes, element.child);
    }
    key_at += element.key.size() + element.value.size();
  }
  for (const Element& element : elements) out.append(element.key).append(element.value);
  out.resize(end);

  Element reference{.key = count > 0 ? elements.front().key : "", .child = next_page_};
  next_page_ += pages;
  node.bytes -= bytes;
  node.elements.erase(node.elements.begin(), node.elements.begin() + static_cast<ptrdiff_t>(count));
  push(level + 1, std::move(reference), out);
}

uint64_t BoltWriter::end_tree(std::string& out) {
  // An empty bucket consists of one empty leaf.
  if (levels_.size() == 1 || !levels_[0].elements.empty())
    write_node(0, levels_[0].elements.size(), out);
  // Only the highest level can have a single element, because the others have held back two.
  for (size_t level = 1; levels_[level].elements.size() > 1; ++level) {
    write_node(level, levels_[level].elements.size(), out);
  }
  const uint64_t root = levels_.back().elements.front().child;
  levels_.assign(1, {});
  return root;
}

void BoltWriter::end_bucket(std::string_view name, std::string& out) {
  bucket_roots_.emplace(name, end_tree(out));
}

BoltLayout BoltWriter::finish(std::string& out) {
  const uint64_t sequence = 0;
  leaf_flags_ = kBucketFlag;
  for (const auto& [name, root] : bucket_roots_) add(name, encode_fields(root, sequence), out);
  const uint64_t root = end_tree(out);
  return {page_bytes_, root, next_page_};
}

}  // namespace multiraft::etcd_snapshot
