#pragma once
// What a cluster knows of the files in its backup location. An agent announces each file in the
// cluster's record before it writes it, so a file that the head lacks comes from another history.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"

namespace multiraft::agent {

struct RunId;
struct Point;

/// A segment, and the number of its last change file that was announced.
struct Mark {
  static constexpr size_t kEncodedBytesMin = 20;

  uint64_t sequence = 0;
  uint32_t nonce = 0;
  uint64_t number = 0;

  bool names(const RunId& segment) const;
  friend bool operator==(const Mark&, const Mark&) = default;
};

/// Several marks are kept, because the file of an agent that was replaced may arrive late.
struct Head {
  /// So many fit into the 256 bytes that the record allows.
  static constexpr size_t kMarksMax = 6;

  /// Segments without a mark count as known, with all their files, up to this sequence number.
  uint64_t floor = 0;
  std::vector<Mark> marks{};  ///< In the order in which their segments were announced.

  bool knows(const Point& point) const;
  /// Nothing if the point adds to a segment after which another one has been announced.
  std::optional<Head> with(const Point& point) const;

  /// Never empty. Like "4:5.a1b2c3d.11f:9.7e0d11aa.0".
  std::string text() const;
  static std::optional<Head> parse(std::string_view text);
  friend bool operator==(const Head&, const Head&) = default;
};

template <class Io, MaybeConst<Mark> T>
void fields(Io& io, T& mark) {
  io(mark.sequence, mark.nonce, mark.number);
}

template <class Io, MaybeConst<Head> T>
void fields(Io& io, T& head) {
  io(head.floor, head.marks);
  io.require(head.marks.size() <= Head::kMarksMax);
}

}  // namespace multiraft::agent
