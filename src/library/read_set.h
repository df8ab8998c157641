#pragma once
// What one run of an optimistic transaction has read, and the conditions under which all of it is
// still true: a revision for each key, and a count for each span. If the known keys of a span are
// unchanged and it has no more than these, no key was inserted.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "multiraft/keyspace.h"

namespace multiraft::library {

/// The spans have no open bounds.
class ReadSet {
 public:
  /// True if the key's value, or its absence, has been read.
  bool knows(const std::string& key) const;
  /// Nothing if the key is absent or has not been read.
  std::optional<KeyValue> item(const std::string& key) const;
  /// The first part of `span`, in the direction of the scan, if it has been read. Its `rest` is
  /// what remains.
  std::optional<KeyPage> page(const KeySpan& span, bool reverse, bool keys_only) const;

  void add_key(const std::string& key, std::optional<KeyValue> item, bool has_value = true);
  /// `items` are all the keys of the span.
  void add_span(KeySpan span, std::vector<KeyValue> items, bool has_values);

  /// True once two reads have contradicted each other. Such a run must not commit.
  bool is_stale() const { return is_stale_; }
  /// The number of conditions.
  size_t size() const { return keys_.size() + spans_.size(); }
  std::vector<KeyCondition> conditions() const;
  /// From start to end.
  const std::map<std::string, std::string>& spans() const { return spans_; }

 private:
  struct Read {
    std::optional<KeyValue> item;
    bool has_value = true;
  };

  bool covers(const std::string& key) const;
  size_t count(const std::string& start, const std::string& end) const;

  std::map<std::string, Read> keys_;          ///< Without the absent keys that a span covers.
  std::map<std::string, std::string> spans_;  ///< From start to end. They do not touch.
  bool is_stale_ = false;
};

}  // namespace multiraft::library
