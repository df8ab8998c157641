#pragma once
// A compact feed finds the keys that have changed after a revision by their ETags and tombstones.
// These marks describe the changes that neither of those shows. They are part of the descriptor of
// a range, and stay small by claiming more changes than there were, which only makes a consumer
// receive some values again.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "kv/pins/pin.h"
#include "kv/types.h"

namespace multiraft::kv {

/// Any key in [start, end) may have changed at `revision`, or before.
struct MarkedSpan {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  Revision revision;
  bool deletes = false;  ///< Keys may have been removed without tombstones.
  friend bool operator==(const MarkedSpan&, const MarkedSpan&) = default;
};

class ChangeMarks {
 public:
  bool empty() const { return !changed_through_; }
  /// No key of a compact feed has changed after this revision.
  Revision changed_through() const { return changed_through_; }
  /// Sorted, and without overlaps.
  const std::vector<MarkedSpan>& spans() const { return spans_; }
  /// Outside of spans(), a value that was written after `position` has an ETag above the result.
  Revision etag_floor(Revision position) const;

  void note_change(Revision at) { changed_through_ = at; }
  /// A transaction across ranges writes a value with the older revision of its lock.
  void note_late_value(Revision etag, Revision at);
  void note_span(MarkedSpan span);
  /// Forgets what every compact feed has acknowledged.
  void release(const Pins& pins);

  /// For one half of a split, which has these pins.
  ChangeMarks within(std::string_view start, std::string_view end, const Pins& pins) const;
  void absorb(const ChangeMarks& right);

  void encode(ByteWriter& out) const;
  /// Returns false if the marks are malformed or empty.
  bool decode(ByteReader& in);

  friend bool operator==(const ChangeMarks&, const ChangeMarks&) = default;

 private:
  /// Values whose ETags were below the revisions of their entries by a similar distance. They are
  /// grouped in this way so that one slow transaction does not widen the bound for all later ones.
  struct LateValues {
    uint64_t distance_max = 0;
    Revision lowest_etag;
    Revision through;
    friend bool operator==(const LateValues&, const LateValues&) = default;
  };
  void add(const LateValues& values);
  void limit_spans();

  Revision changed_through_;
  std::vector<LateValues> late_;  ///< Sorted by distance.
  std::vector<MarkedSpan> spans_;
};

}  // namespace multiraft::kv
