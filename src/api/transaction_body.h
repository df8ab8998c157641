#pragma once
// Transactions as JSON: {"compare":[C...],"then":[O...],"else":[O...]} (docs/reference/http.md).

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/problem.h"
#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/txn/part_read.h"
#include "service/txn/reservation.h"

namespace multiraft::api {

/// A transaction with the strings that its views point to.
struct TransactionBody {
  kv::Transaction transaction;
  std::deque<std::string> texts;  ///< Elements of a deque never move.
  /// The body was not parsed, because it is far beyond the limits of a transaction.
  bool is_too_large = false;
};

/// Returns what is wrong and where, or an empty string. Unknown or repeated fields and wrong types
/// are errors. kv::check_limits() checks the limits of a transaction.
std::string parse_transaction_body(std::string_view text, TransactionBody& out);

/// {"keys":["a","m"]}; keys that are not UTF-8 are in "keys_base64". Returns the same. The
/// field "sticky_seconds" is only allowed if there is a place for it.
std::string parse_keys_body(std::string_view text, std::vector<std::string>& keys,
                            uint32_t* sticky_seconds = nullptr);

/// {"ops":[O...]}: appends them to `transaction.then`, in order. Returns the same.
std::string parse_batch_body(std::string_view text, TransactionBody& out);

/// `transaction` has the same keys and values as `writes`, so that problem_of() checks their sizes.
struct FenceWritesBody : TransactionBody {
  uint64_t token = 0;
  std::vector<kv::FenceWrite> writes;
};

/// {"token":"7","writes":[{"key":"a","value":"1"},{"key":"b","delete":true}]}. Returns the same.
std::string parse_fence_writes_body(std::string_view text, FenceWritesBody& out);

struct RefreshBody {
  std::vector<kv::Selector> selectors;
  bool is_consistent = true;
  std::optional<service::Reservation> reservation;
};

/// {"keys":[S...],"consistent":true,"reserve":{"id":"1","ms":100,"age_ms":0}}. Returns the same.
std::string parse_refresh_body(std::string_view text, RefreshBody& out);
/// {"id":"1","keys":[S...]}, whose id becomes that of the reservation. Returns the same.
std::string parse_release_body(std::string_view text, RefreshBody& out);
/// False unless the text is a number from 1 to Reservation::kIdMax.
bool parse_reservation_id(std::string_view text, uint64_t& id);

/// Why the request is refused, if it is: `wrong` comes from parsing `body`, or the body exceeds the
/// limits of a transaction.
std::optional<Problem> problem_of(const TransactionBody& body, std::string wrong);

}  // namespace multiraft::api
