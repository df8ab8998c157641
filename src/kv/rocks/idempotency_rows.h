#pragma once
// The rows in which a replica indexes its idempotency keys (docs/formats/kv.md). They are local,
// and only their inline responses (inline_responses.h) are part of snapshots and hashes.
//
//   tablet | 4 | group | 0           -> IndexHead, with the last page
//                      | 1           -> a later applied index at which the head was still right
//                      | 2 | number  -> the place of a request with a large response
//                      | 3 | number  -> a page: requests in the order in which they are forgotten
//                      | 4 | number  -> a row of the table of hashed tokens (token_table.h)

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/idempotency.h"
#include "kv/rocks/rocks_extent.h"
#include "kv/rocks/rocks_keys.h"

namespace multiraft::kv {

/// A page is complete once it has this size. Each commit rewrites the last page, so larger pages
/// would fill the memtable faster, and smaller ones would need more rows and reads.
inline constexpr size_t kIndexPageBytes = 256;

/// Where a request begins: its page times kIndexPageBytes, plus its offset in that page.
using EntryPlace = uint64_t;
inline uint64_t page_of(EntryPlace place) { return place / kIndexPageBytes; }
inline size_t offset_of(EntryPlace place) { return place % kIndexPageBytes; }

/// Builds the database's keys for one index. Each result is valid until the next call.
class IndexKeys {
 public:
  /// `tablet` is that of the group's first extent.
  IndexKeys(TabletId tablet, GroupId group);

  TabletId tablet() const { return tablet_of(key_); }
  DbSpan span() const;
  std::string_view head() { return begin(0); }
  std::string_view confirmation() { return begin(1); }
  std::string_view large(uint64_t number);
  std::string_view page(uint64_t number);
  std::string_view table(uint64_t number);

 private:
  std::string& begin(char kind);

  std::string key_;
};

/// A request in a page.
struct IndexEntry {
  RememberedRequest request;
  bool was_large = false;       ///< It has the fields of a large response, even after shrinking.
  size_t bytes = 0;             ///< Its size in the page; set by decoding.
  std::string_view response{};  ///< If the request is inline. After decoding, it lies in the page.
};
/// Appends the entry, without what it has in common with the first one of the page.
void encode_index_entry(const IndexEntry& entry, std::string& page);
/// The entry that begins at `offset`. The key of its row is put together in `row`, and stays empty
/// if that is null.
std::optional<IndexEntry> decode_index_entry(std::string_view page, size_t offset,
                                             std::string* row);
/// The place that follows the entry at `place`.
EntryPlace place_after(EntryPlace place, const IndexEntry& entry);

/// The contents of the rows that hold a single number.
std::string encode_index_number(uint64_t number);
std::optional<uint64_t> decode_index_number(std::string_view row);

/// The result is valid until the next call. Pages are requested one after the other.
using ReadIndexPage = absl::FunctionRef<Result<std::string_view>(uint64_t number)>;
using PutIndexRow = absl::FunctionRef<void(std::string_view key, std::string_view contents)>;

struct IndexHead {
  EntryPlace end() const { return last_page_number * kIndexPageBytes + last_page.size(); }
  /// Adds a request and returns its place. The caller adds the hash of its token to the buffer.
  /// A `response` makes it inline.
  EntryPlace append(const RememberedRequest& request, IndexKeys& keys, PutIndexRow put,
                    std::string_view response = {});
  bool has_inline_responses() const { return begin < inline_end; }
  /// Replaces the table by one that includes the buffered tokens.
  void set_table(uint64_t rows);

  /// The index describes the group at this entry. Older releases apply entries without changing it.
  LogIndex applied;
  IdempotencyTotals totals;
  EntryPlace begin = 0;  ///< Of the oldest request.
  /// The numbers of the rows for large responses.
  uint64_t large_begin = 0;
  uint64_t large_end = 0;
  uint64_t hash_seed = 0;
  /// The hashes of the requests before this place are in the table, and the others in the buffer.
  EntryPlace table_end = 0;
  uint64_t table_rows = 0;  ///< 0 if all requests are in the buffer.
  uint64_t buffered_count = 0;
  EntryPlace inline_end = 0;  ///< No request from this place on is inline.
  uint64_t last_page_number = 0;
  std::string last_page;  ///< It is not complete, and has no row of its own.
};
void encode_index_head(const IndexHead& head, std::string& out);
/// nullopt if it has another version, is malformed, or is kUnfinishedIndex.
std::optional<IndexHead> decode_index_head(std::string_view row);
/// True if the row claims to be a head of a version that can have inline responses.
bool may_have_inline_responses(std::string_view row);
/// Takes the place of the head while an index is built, and after a spill, so that a removal finds
/// the other rows.
inline constexpr std::string_view kUnfinishedIndex{"\0", 1};

}  // namespace multiraft::kv
