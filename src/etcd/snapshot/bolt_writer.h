#pragma once
// Writes a bbolt database from front to back, without ever going back to an earlier page.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace multiraft::etcd_snapshot {

/// What the first pages of a database must say about the rest.
struct BoltLayout {
  uint32_t page_bytes = 0;
  uint64_t root = 0;
  uint64_t pages = 0;

  uint64_t bytes() const { return pages * page_bytes; }
  friend bool operator==(const BoltLayout&, const BoltLayout&) = default;
};

/// The two meta pages and the empty freelist, which precede the output of a BoltWriter.
std::string first_pages(const BoltLayout& layout);

/// Keeps only one unfinished node for each level of the tree, so it is cheap to copy. All methods
/// append the pages that they complete to `out`.
class BoltWriter {
 public:
  static constexpr uint64_t kFirstPage = 3;

  explicit BoltWriter(uint32_t page_bytes = 4096) : page_bytes_(page_bytes) {}

  /// Keys must ascend within a bucket.
  void add(std::string_view key, std::string value, std::string& out);
  /// Makes a bucket of the records that were added since the previous call.
  void end_bucket(std::string_view name, std::string& out);
  BoltLayout finish(std::string& out);

 private:
  struct Element {
    std::string key;
    std::string value = {};  ///< Only in a leaf.
    uint64_t child = 0;      ///< Only in a branch.
  };
  struct Node {
    std::vector<Element> elements;
    size_t bytes = 0;
  };

  void push(size_t level, Element element, std::string& out);
  /// Writes the first `count` elements of a level as a node, and adds it to the level above.
  void write_node(size_t level, size_t count, std::string& out);
  /// Returns the root page.
  uint64_t end_tree(std::string& out);

  uint32_t page_bytes_;
  uint64_t next_page_ = kFirstPage;
  uint32_t leaf_flags_ = 0;
  std::vector<Node> levels_ = std::vector<Node>(1);  ///< The leaf comes first.
  std::map<std::string, uint64_t> bucket_roots_;
};

}  // namespace multiraft::etcd_snapshot
