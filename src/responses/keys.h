#pragma once
// The responses with keys and values. `Storage` is Borrowed or Owned.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "responses/fields.h"

namespace multiraft::responses {

template <class Storage>
struct Item {
  static constexpr std::string_view kSchema = "Item";
  typename Storage::String key{};
  std::optional<typename Storage::String> value{};
  uint64_t etag = 0;
  std::optional<std::string> expires_at{};

  static void fields(auto& io, auto& self) {
    io(kBytes, "key", self.key);
    io(kBytes, "value", self.value);
    io(kDigits, "etag", self.etag);
    io(kTime, "expires_at", self.expires_at);
  }
};

template <class Storage>
struct SelectedItems {
  static constexpr std::string_view kSchema = "SelectedItems";
  typename Storage::template List<Item<Storage>> items;

  static void fields(auto& io, auto& self) { io(kObject, "items", self.items); }
};

template <class Storage>
struct RefreshResult {
  static constexpr std::string_view kSchema = "RefreshResult";
  std::optional<typename Storage::template List<SelectedItems<Storage>>> results{};
  bool consistent = false;
  bool reserved = false;

  static void fields(auto& io, auto& self) {
    io(kObject, "results", self.results, "One per selector. Omitted if they are too large");
    io(kFlag, "consistent", self.consistent, "The results are one strictly serializable read");
    io(kFlag, "reserved", self.reserved);
  }
};

struct PutResult {
  uint64_t etag = 0;

  static void fields(auto& io, auto& self) { io(kDigits, "etag", self.etag); }
};

template <class Storage>
struct AddResult {
  std::optional<typename Storage::String> value{};
  std::optional<uint64_t> etag{};

  static void fields(auto& io, auto& self) {
    io(kSignedDigits, "value", self.value, "The sum, unless the add has declined it");
    io(kDigits, "etag", self.etag);
  }
};

struct DeleteResult {
  bool deleted = false;

  static void fields(auto& io, auto& self) { io(kFlag, "deleted", self.deleted); }
};

template <class Storage>
struct GetResult {
  bool found = false;
  std::optional<typename Storage::String> value{};
  std::optional<uint64_t> etag{};
  std::optional<std::string> expires_at{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "found", self.found);
    io(kBytes, "value", self.value);
    io(kDigits, "etag", self.etag);
    io(kTime, "expires_at", self.expires_at);
  }
};

/// It has exactly one of its fields.
template <class Storage>
struct OperationResult {
  static constexpr std::string_view kSchema = "OperationResult";
  std::optional<PutResult> put{};
  std::optional<AddResult<Storage>> add{};
  std::optional<DeleteResult> deletion{};
  std::optional<GetResult<Storage>> get{};

  static void fields(auto& io, auto& self) {
    io(kObject, "put", self.put);
    io(kObject, "add", self.add);
    io(kObject, "delete", self.deletion);
    io(kObject, "get", self.get);
  }
};

template <class Storage>
struct TransactionResult {
  static constexpr std::string_view kSchema = "TransactionResult";
  bool succeeded = false;
  uint64_t index = 0;
  typename Storage::template List<OperationResult<Storage>> results;

  static void fields(auto& io, auto& self) {
    io(kFlag, "succeeded", self.succeeded);
    io(kDigits, "index", self.index);
    io(kObject, "results", self.results);
  }
};

}  // namespace multiraft::responses
