#pragma once
// Encodes a response whose lists were deferred, one piece at a time.

#include <cstddef>
#include <string>
#include <variant>
#include <vector>

#include "etcd/mvcc/deferral.h"
#include "kv/store.h"

namespace multiraft::mvcc {

/// The pieces add up to the bytes that protobuf would write for the whole response. A piece ends
/// only after a field, or after the tag and length of a nested message. This object never changes,
/// so any thread may use it, and an interrupted piece can be encoded again.
class LargeResponse {
 public:
  static constexpr size_t kPieceBytes = size_t{256} << 10;

  struct Cursor {
    size_t offset = 0;  ///< Equals size() after the last piece.
    size_t segment = 0;
    size_t offset_in_list = 0;
    ListCursor list{};
  };
  struct Piece {
    std::string bytes;
    Cursor next;
  };

  /// `response` and `deferral` are the results of one read. All pieces but the last have at least
  /// `piece_bytes`.
  LargeResponse(const google::protobuf::Message& response, Deferral deferral,
                size_t piece_bytes = kPieceBytes);

  size_t size() const { return size_; }
  size_t piece_bytes_max() const;
  /// The memory of this object, and of the last row that the engine has found for it.
  size_t memory_bytes() const { return memory_bytes_ + unit_bytes_max_; }

  /// `rows` must have the state that the read saw. Returns an error of `rows`, or kCorruption if
  /// the rows do not match the measured size.
  Result<Piece> encode(kv::StoreRows& rows, const Cursor& from) const;

 private:
  void add_message(const google::protobuf::Message& message, Deferral& deferral);
  void add_nested(int number, absl::FunctionRef<void()> add_content);
  void add_list(DeferredList list);
  void add_bytes(std::string bytes);

  const size_t piece_bytes_;
  std::vector<std::variant<std::string, DeferredList>> segments_;
  size_t size_ = 0;
  size_t memory_bytes_ = 0;
  size_t unit_bytes_max_ = 16;  ///< The largest part that is not split; at least a tag and length.
};

}  // namespace multiraft::mvcc
