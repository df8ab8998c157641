#pragma once
// Turns the JSON objects of a file into rows. Consul and etcd also name their fields key and value,
// but put base64 into them, so their entries are recognized by the other fields.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/rows/json_entry.h"
#include "cli/rows/row.h"

namespace multiraft::cli {

class EntryDecoder {
 public:
  enum class Origin { kRow, kConsul, kConsulApi, kEtcd };
  /// Where the file has an entry.
  enum class Place { kLine, kList, kEtcdResponse };

  /// `notes` must outlive it.
  explicit EntryDecoder(std::vector<RowNote>& notes) : notes_(notes) {}

  Result<Row> decode(JsonEntry entry, Place place);
  /// Call this after each list or response, and at the end of the file. It refuses what
  /// `etcdctl get --keys-only` prints, which differs from empty values only as a whole.
  Status check_values();
  /// Call this at the end of the file. It notes what could not be carried over.
  void note_losses();

 private:
  /// The keys that have something which a row cannot express.
  struct Loss {
    uint64_t keys = 0;
    std::string first_key{};
  };

  Status take_origin(Origin origin);
  Result<Row> decode_other_store(JsonEntry& entry);

  std::vector<RowNote>& notes_;
  std::optional<Origin> origin_;  ///< Of the first entry.
  bool has_values_ = false;       ///< Of etcd, since check_values().
  bool lacks_values_ = false;
  std::map<size_t, Loss> losses_;  ///< By the position in the table of losses.
};

}  // namespace multiraft::cli
