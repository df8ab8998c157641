#pragma once
// Lets a read leave long lists out of its response. They are only measured, and are encoded later
// from the same state of the rows (large_response.h).

#include <google/protobuf/message.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "etcd/mvcc/answer_memory.h"

namespace multiraft::mvcc {

class State;

/// The encoded size of a repeated field, with the tags and lengths of its items.
struct ListSize {
  size_t items = 0;
  size_t bytes = 0;
  size_t item_bytes_max = 0;

  void add(size_t item_bytes) {
    ++items;
    bytes += item_bytes;
    item_bytes_max = std::max(item_bytes_max, item_bytes);
  }
};

struct ListCursor {
  size_t items = 0;        ///< The number of items that are encoded already.
  std::string next_key{};  ///< For a list in key order. Empty at its start.
};

struct DeferredList {
  /// The message that lacks the list: the response, or a part of it.
  const google::protobuf::Message* owner = nullptr;
  ListSize size{};
  size_t memory_bytes = 0;  ///< What `encode` holds.
  /// Appends the next items to `out`, until that has at least `bytes` or the list ends.
  std::function<void(State&, ListCursor&, size_t bytes, std::string& out)> encode{};
};

struct Deferral {
  /// A list is deferred if the response would take more memory than this with it.
  size_t inline_bytes_max = AnswerMemory::kFreeBytes;
  std::vector<DeferredList> lists{};
};

}  // namespace multiraft::mvcc
