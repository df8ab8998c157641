#pragma once
// What a range itself knows about write fences (docs/adr/0073-write-fences.md). They are part of
// its descriptor, so they are replicated and follow the keys through splits and merges.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/field_codec.h"
#include "base/span.h"
#include "multiraft/status.h"

namespace multiraft::kv {

struct Transaction;

/// The part of a fence that lies in one range.
struct FenceMark {
  static constexpr size_t kEncodedBytesMin = 26;
  /// The numbers are part of the formats.
  enum class Phase : uint8_t {
    kWrites,  ///< Refuses writes and new locks, and pauses expiry.
    kAll,     ///< Also refuses reads, because the holder may have written half of its keys.
  };

  uint64_t id = 0;     ///< Never 0. A later fence has a higher one.
  uint64_t token = 0;  ///< That of the holder. A later holder has a higher one.
  Phase phase = Phase::kWrites;
  /// An unsafe recovery may have lost writes, so this holder can no longer rely on what it has read
  /// or written. The keys stay closed until another holder takes over or the fence is lifted.
  bool is_broken = false;
  std::string start{};
  std::string end{};  ///< Empty: the end of the keyspace.

  bool contains(std::string_view key) const { return span_of(*this).contains(key); }
  bool overlaps(std::string_view first, std::string_view behind) const {
    return span_of(*this).meets({first, behind});
  }
  /// The part of the mark in a span that it overlaps.
  FenceMark within(std::string_view first, std::string_view behind) const;
  friend bool operator==(const FenceMark&, const FenceMark&) = default;
};

constexpr FenceMark::Phase last_of(FenceMark::Phase) { return FenceMark::Phase::kAll; }

template <class Io, MaybeConst<FenceMark> T>
void fields(Io& io, T& mark) {
  io(mark.id, mark.token, mark.phase, mark.is_broken, mark.start, mark.end);
  io.require(mark.id != 0 && !span_of(mark).is_empty());
}

/// Immutable, and shared by its copies. Functions that look for a fence return its id, or 0.
class WriteFences {
 public:
  /// A range remembers this many lifted fences by their ids, and all earlier ones by one bound.
  static constexpr size_t kLiftedMax = 8;

  bool empty() const { return state_ == nullptr; }
  /// Sorted by key. They do not overlap.
  std::span<const FenceMark> marks() const {
    return empty() ? std::span<const FenceMark>() : state_->marks;
  }

  uint64_t blocking_write(std::string_view key) const;
  uint64_t blocking_write(std::string_view start, std::string_view end) const;
  uint64_t blocking_read(std::string_view key) const;
  /// The holder of `token` passes its own fence.
  uint64_t blocking_read(std::string_view start, std::string_view end, uint64_t token = 0) const;
  /// Both branches count, whichever of them would run.
  uint64_t blocking(const Transaction& transaction) const;
  /// Even a read lock is refused, because the holder's writes would not wait for it.
  uint64_t blocking_locks(const Transaction& transaction) const;
  /// True if a command that places this fence must be a late copy.
  bool was_lifted(uint64_t id) const;

  /// Replaces whatever marks its span has.
  WriteFences with(const FenceMark& mark) const;
  /// Removes the marks of the fence, and remembers that it was lifted.
  WriteFences without(uint64_t id) const;
  /// See FenceMark::is_broken.
  WriteFences broken() const;
  /// For one half of a split.
  WriteFences within(std::string_view start, std::string_view end) const;
  /// For a merge.
  WriteFences joined_with(const WriteFences& right) const;

  /// It must not be empty.
  void encode(ByteWriter& out) const;
  /// Returns false if the bytes are malformed.
  bool decode(ByteReader& in);

  friend bool operator==(const WriteFences& a, const WriteFences& b);

 private:
  struct State {
    std::vector<FenceMark> marks;
    std::vector<uint64_t> lifted;  ///< Ascending, and above `lifted_through`.
    uint64_t lifted_through = 0;
    friend bool operator==(const State&, const State&) = default;
  };

  /// Brings the state into its one valid form.
  static WriteFences of(State state);
  State copy() const { return empty() ? State() : *state_; }

  std::shared_ptr<const State> state_;
};

/// The error of a read that has met the fence with this id; ok for 0.
Status fenced_status(uint64_t id);
/// The id in such an error; 0 for any other status.
uint64_t fence_of(const Status& status);

}  // namespace multiraft::kv
