// Questions about transactions, and lists of locks. Each input is taken for both. A node with more
// locks than a list may show answers a valid question, and its answer can be read.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/assert.h"
#include "fuzz/input.h"
#include "keyspace/txn/questions.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr size_t kListedMax = keyspace::LockReport::kListedMax;
  const std::string_view bytes = fuzz::view_of(data, size);
  const Result<keyspace::LockReport> report = keyspace::decode_lock_report(bytes);
  MR_ASSERT(!report || report->oldest.size() <= kListedMax);
  if (!keyspace::is_question(bytes)) return 0;

  keyspace::Transactions node;
  const keyspace::Transactions::Attempt running = node.prolong(1);
  const auto table = std::make_shared<kv::TxnTable>(GroupId(1), &node.tables());
  kv::TxnRows rows;
  for (uint64_t i = 0; i <= kListedMax; ++i) {
    const auto holder = std::make_shared<const kv::Holder>(kv::Holder{{}, {}, kv::WallTime(i)});
    rows.locks.emplace(std::to_string(i), kv::Lock{holder, {}});
  }
  table->replace(std::move(rows));
  const Result<CallPayload> answer = keyspace::answer_question(node, kv::WallTime(5), bytes);
  MR_ASSERT(answer.is_ok() == (size == 1 + sizeof(uint64_t)));
  MR_ASSERT(!answer || answer->body.size() == 1 ||
            keyspace::decode_lock_report(answer->body).is_ok());
  return 0;
}
