// Decodes any bytes as rows of the database, and as the outcome of a command.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"
#include "fuzz/input.h"
#include "kv/idempotency.h"
#include "kv/outcome.h"
#include "kv/rocks/idempotency_rows.h"
#include "kv/rocks/inline_responses.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/rocks/token_table.h"
#include "kv/rocks/tombstone_spans.h"
#include "kv/stored_value.h"
#include "kv/txn/txn_rows.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  if (const auto position = kv::decode_position(bytes)) {
    MR_ASSERT(kv::encode_position(*position) == bytes);
  }
  if (const auto stored = kv::decode_stored(bytes)) {
    const kv::ValueHead head(stored->revision, stored->expires_at);
    MR_ASSERT(std::string(head.view()).append(stored->value) == bytes);
  }
  if (const auto execution = kv::decode_execution(bytes)) {
    MR_ASSERT(kv::encode_execution(*execution) == bytes);
  }
  if (const auto token = kv::token_of_row(bytes)) {
    MR_ASSERT(!token->empty() && bytes.ends_with(*token));
  }
  std::string request_row;
  std::string page;
  for (size_t at = 0; const auto entry = kv::decode_index_entry(bytes, at, &request_row);) {
    at += entry->bytes;
    const size_t offset = page.size();
    kv::encode_index_entry(*entry, page);
    std::string again;
    const auto twice = kv::decode_index_entry(page, offset, &again);
    MR_ASSERT(twice && again == request_row && twice->request.time == entry->request.time);
    MR_ASSERT(twice->response == entry->response);
    if (std::string row; kv::unpack_response(*entry, row)) {
      const auto stored = kv::decode_stored(row);
      MR_ASSERT(stored && kv::decode_execution(stored->value));
    }
  }
  if (const auto head = kv::decode_index_head(bytes)) {
    std::string again;
    kv::encode_index_head(*head, again);
    const auto twice = kv::decode_index_head(again);
    MR_ASSERT(twice && twice->end() == head->end() && twice->last_page == head->last_page);
  }
  kv::IndexHead owner;
  owner.begin = size;
  owner.table_end = ByteReader(bytes).u64();
  if (const auto row = kv::TokenTableRow::decode(bytes, owner)) {
    std::vector<kv::HashedPlace> hashes;
    row->append_to(hashes);
    for (const kv::HashedPlace hashed : hashes) {
      for (const kv::EntryPlace place : row->find(hashed.hash)) MR_ASSERT(place >= owner.begin);
    }
  }
  if (const auto number = kv::decode_index_number(bytes)) {
    MR_ASSERT(kv::decode_index_number(kv::encode_index_number(*number)) == number);
  }
  if (const auto lock = kv::decode_lock_row(bytes)) {
    MR_ASSERT(kv::encode_lock_row(*lock) == bytes);
  }
  if (const auto record = kv::decode_record_row(bytes)) {
    MR_ASSERT(kv::encode_record_row(*record) == bytes);
  }
  (void)kv::decode_expiry_row(bytes);
  if (const auto spans = kv::decode_tombstones(bytes)) {
    MR_ASSERT(kv::encode_tombstones(*spans) == bytes);
  }
  const ApplyResult result{0, SharedBytes::copy_of(bytes)};
  if (const auto outcome = kv::decode_outcome(result, LogIndex(1)); outcome && !bytes.empty()) {
    const ApplyResult again = kv::encode_outcome(*outcome, LogIndex(1));
    const auto twice = kv::decode_outcome(again, LogIndex(1));
    MR_ASSERT(twice && *twice == *outcome);
  }
  return 0;
}
