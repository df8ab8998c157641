#pragma once
// What can be read from the saved rows of a range, besides its keys at a snapshot.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "base/span.h"
#include "kv/pins/pin.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::kv {

/// The error of a read whose pin the replica does not have, or not for all of its keys.
inline Status pin_missing() { return {StatusCode::kNotFound, "the range does not have this pin"}; }
inline bool is_pin_missing(const Status& status) {
  return status.code() == StatusCode::kNotFound && status.message() == pin_missing().message();
}

/// The numbers are sent between nodes.
enum class ChangesMode : uint8_t {
  kEveryChange,
  /// The keys that have changed after `after`, as they are in the state that is read. A key that
  /// has not changed may be among them. This is all that a compact feed can provide.
  kChangedKeys,
  kAllKeys,  ///< The keys that exist in the state that is read, for a first copy.
};
constexpr ChangesMode last_of(ChangesMode) { return ChangesMode::kAllKeys; }

/// The first keys of a span that may have changed.
struct ChangedKeys {
  std::vector<std::string> keys;      ///< Ascending.
  std::optional<std::string> next{};  ///< If set, the list says nothing from this key on.
};

/// Requests the changes of [start, end) in (after, through], by key and then by revision.
struct ChangesRequest {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  Revision after;
  Revision through;  ///< 0: the revision of the state that is read.
  /// If set, the changes of the key `start` up to here are skipped too.
  Revision first_key_after{};
  size_t bytes_max = limits::kMiB;
  /// `through` and `first_key_after` are only for kEveryChange.
  ChangesMode mode = ChangesMode::kEveryChange;
  std::vector<uint64_t> feeds{};  ///< One of these must have kept the changes. Empty: any feed.
  /// For the two modes that scan: the state that is read is that of this snapshot, unless it is 0.
  uint64_t snapshot = 0;
  /// Spares kChangedKeys the scan if it knows which keys have changed in (after, through]. It is
  /// called on the reading thread, and may be null.
  std::function<std::optional<ChangedKeys>(Span keys, Revision through)> list_keys = nullptr;
};

/// The keys in [start, end) were removed, except for those that the following changes put.
struct DeletedSpan {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  Revision revision;
  friend bool operator==(const DeletedSpan&, const DeletedSpan&) = default;
};

struct SavedChange {
  std::string key;
  Revision revision;  ///< Of the entry.
  Revision etag;      ///< Of the new value; 0: the key was removed.
  WallTime expires_at;
  SharedBytes value;
};

/// It may be empty without being the last.
struct ChangesPage {
  std::vector<SavedChange> changes;
  Revision through;
  /// Set if there is more: `start` and `first_key_after` of the next request.
  std::optional<std::string> next{};
  Revision next_after{};
  std::vector<DeletedSpan> deleted_spans{};  ///< Only with kChangedKeys. They precede `changes`.
};

/// One step of a walk over all saved rows of a range.
struct HistoryPage {
  /// What one pin needs of the rows in this page.
  struct Held {
    uint64_t bytes = 0;
    Revision oldest;  ///< The earliest change among them; 0: there is none.
  };
  Pins pins;                         ///< In the state that was read.
  Revision saved_through;            ///< Likewise.
  std::vector<Held> held;            ///< One for each of pins.parts().
  uint64_t kept_bytes = 0;           ///< Of the rows that any pin needs.
  std::vector<std::string> garbage;  ///< Rows that no pin will ever need; at most kTrimRowsMax.
  std::optional<std::string> next;   ///< Set if there is more: `from` for the next page.
};

}  // namespace multiraft::kv
