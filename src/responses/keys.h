#pragma once
// The responses with keys and values. `Storage` is Borrowed or Owned.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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

template <class Storage>
struct AppendResult {
  typename Storage::String key{};
  uint64_t etag = 0;

  static void fields(auto& io, auto& self) {
    io(kBytes, "key", self.key);
    io(kDigits, "etag", self.etag);
  }
};

struct MaxResult {
  static void fields(auto& /*io*/, auto& /*self*/) {}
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
  std::optional<MaxResult> max{};
  std::optional<DeleteResult> deletion{};
  std::optional<GetResult<Storage>> get{};
  std::optional<AppendResult<Storage>> append{};

  static void fields(auto& io, auto& self) {
    io(kObject, "put", self.put);
    io(kObject, "add", self.add);
    io(kObject, "max", self.max);
    io(kObject, "delete", self.deletion);
    io(kObject, "get", self.get);
    io(kObject, "append", self.append);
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

struct KeyPage {
  static constexpr std::string_view kSchema = "Page";
  std::optional<std::vector<Item<Owned>>> items{};
  std::optional<std::string> next_page_token{};
  std::optional<uint64_t> index{};
  std::optional<uint64_t> count{};

  static void fields(auto& io, auto& self) {
    io(kObject, "items", self.items, "Omitted with count_only");
    io(kText, "next_page_token", self.next_page_token, "Omitted on the last page");
    io(kDigits, "index", self.index, "The items are the state at this index");
    io(kCount, "count", self.count, "Only with count_only");
  }
};

template <class Storage>
struct BatchResult {
  static constexpr std::string_view kSchema = "BatchResult";
  uint64_t status = 0;
  std::optional<bool> deleted{};
  std::optional<typename Storage::String> value{};
  std::optional<uint64_t> etag{};
  std::optional<std::string> expires_at{};
  std::optional<std::string> code{};
  std::optional<std::string> outcome{};
  std::optional<std::string> detail{};

  static void fields(auto& io, auto& self) {
    io(kCount, "status", self.status);
    io(kFlag, "deleted", self.deleted);
    io(kBytes, "value", self.value);
    io(kDigits, "etag", self.etag);
    io(kTime, "expires_at", self.expires_at);
    io(kProblemCode, "code", self.code);
    io(one_of("'not_applied' 'unknown'"), "outcome", self.outcome);
    io(kText, "detail", self.detail);
  }
};

template <class Storage>
struct BatchResults {
  static constexpr std::string_view kSchema = "BatchResults";
  typename Storage::template List<BatchResult<Storage>> results;

  static void fields(auto& io, auto& self) { io(kObject, "results", self.results); }
};

struct Change {
  static constexpr std::string_view kSchema = "Change";
  std::string key{};
  std::optional<std::string> value{};
  uint64_t etag = 0;
  std::optional<uint64_t> index{};
  std::optional<std::string> expires_at{};

  static void fields(auto& io, auto& self) {
    io(kBytes, "key", self.key);
    io(kBytes, "value", self.value);
    io(kDigits, "etag", self.etag);
    io(kDigits, "index", self.index);
    io(kTime, "expires_at", self.expires_at, "Only in a watch with checkpoint");
  }
};

}  // namespace multiraft::responses
