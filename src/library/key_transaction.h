#pragma once
// Translates a KeyTransaction for the node, and into the text that Keyspace::retry() takes.
//
// The text is URL-safe Base64 of: the CRC-32C of the rest (u32), the version 1 (u8), the cluster id
// and the time of the first attempt (u64 each), and the command (docs/formats/kv.md). Programs
// store it across upgrades. The command includes the marks of contested keys, which a retry needs.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

/// Owns the keys by which a kv::Transaction names the logs of its appends.
using LogTails = std::set<std::string>;

/// Their results refer to the strings of the arguments. operation_of() takes no append.
kv::Operation operation_of(const KeyOperation& given);
/// Fails if the transaction is not within the limits.
Result<kv::Transaction> transaction_of(const KeyTransaction& given, LogTails& tails);
/// Lets the adds of `then` commute with others.
void hide_sums(kv::Transaction& transaction);

struct SavedCommit {
  uint64_t cluster_id = 0;
  uint64_t first_attempt = 0;
  SharedBytes command;  ///< Not checked yet.
};

/// The transaction must be within the limits.
std::string encode_retry_text(const kv::Transaction& commit, uint64_t first_attempt,
                              uint64_t cluster_id);
inline std::string encode_retry_text(const KeyTransaction& commit, uint64_t cluster_id) {
  LogTails tails;
  return encode_retry_text(*transaction_of(commit, tails), commit.first_attempt, cluster_id);
}
std::optional<SavedCommit> decode_retry_text(std::string_view text);

}  // namespace multiraft::library
