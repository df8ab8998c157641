#pragma once
// The files of `export` and `import`: one row per key (docs/use/export-import.md).

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/rows/line_reader.h"

namespace multiraft::cli {

enum class RowFormat { kJsonLines, kCsv };

struct Row {
  std::string key;
  std::string value;
  std::optional<int64_t> expires_unix_ms;
  uint32_t ttl_seconds = 0;  ///< Counted from the import; 0: none.

  bool operator==(const Row&) const = default;
};

/// The fields of a row as a file has them. They are also the names of the columns.
struct RowFields {
  std::optional<std::string> key, key_base64, value, value_base64, expires_at, ttl;

  /// Null if there is no field of this name.
  std::optional<std::string>* find(std::string_view name);
  /// Decodes the fields and checks the limits of the store.
  Result<Row> to_row() &&;
};

/// The words of `import --accept`. Each allows one way to lose or misread data.
namespace risks {
inline constexpr std::string_view kNoLineEnd = "no-line-end";
inline constexpr std::string_view kUnclearRows = "unclear-rows";
inline constexpr std::string_view kDuplicateKeys = "duplicate-keys";
inline constexpr std::string_view kSkippedText = "skipped-text";
inline constexpr std::string_view kDamagedCells = "damaged-cells";
inline constexpr std::string_view kNoExpiry = "no-expiry";
inline constexpr std::string_view kBase64AsText = "base64-as-text";
inline constexpr std::string_view kLostFlags = "lost-flags";
inline constexpr std::string_view kLostSessions = "lost-sessions";
inline constexpr std::string_view kLostNamespaces = "lost-namespaces";
inline constexpr std::string_view kAll[] = {
    kNoLineEnd, kUnclearRows,  kDuplicateKeys, kSkippedText,  kDamagedCells,
    kNoExpiry,  kBase64AsText, kLostFlags,     kLostSessions, kLostNamespaces};
}  // namespace risks

/// For the user: what a file has that is not imported, or that could be read in another way.
struct RowNote {
  std::string text;
  std::string_view risk{};  ///< If there is one, the file is imported only if the user accepts it.
};

class RowReader {
 public:
  /// `lines` must outlive it. With kJsonLines, it also reads the exports of Consul and etcd.
  static std::unique_ptr<RowReader> create(RowFormat format, LineReader& lines);
  virtual ~RowReader() = default;

  /// Nullopt at the end. The message of an error does not name the line.
  virtual Result<std::optional<Row>> next() = 0;

  /// Where the row that next() has returned or refused last begins.
  uint64_t line = 0;
  std::vector<RowNote> notes;
};

std::unique_ptr<RowReader> make_csv_reader(LineReader& lines);
std::unique_ptr<RowReader> make_json_lines_reader(LineReader& lines);
std::unique_ptr<RowReader> make_json_document_reader(LineReader& lines);
/// True if the text begins like a JSON list, or like a response of etcd.
bool begins_json_document(std::string_view text);
/// The error for an export whose last row is incomplete.
Status cut_off_export();

/// The first line of a CSV file, and one row of it. Both end with a line feed.
std::string_view csv_header();
std::string csv_text(const RowFields& fields);

}  // namespace multiraft::cli
