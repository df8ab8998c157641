// The files of `multiraftctl import`. How the input is cut into pieces must not matter, and any
// bytes must survive being exported as CSV, by Consul and by etcd.

#include <absl/strings/escaping.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "base/limits.h"
#include "cli/rows/row.h"

namespace {

using namespace multiraft;
using namespace multiraft::cli;

/// The rows before the end or the first error.
std::vector<Row> rows_of(std::string_view file, RowFormat format, size_t piece_bytes) {
  LineReader lines(
      [&]() -> Result<std::string> {
        const std::string piece(file.substr(0, piece_bytes));
        file.remove_prefix(piece.size());
        return piece;
      },
      "UTF-8");
  const auto reader = RowReader::create(format, lines);
  std::vector<Row> rows;
  for (auto row = reader->next(); row && *row; row = reader->next()) rows.push_back(**row);
  return rows;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const RowFormat format : {RowFormat::kCsv, RowFormat::kJsonLines}) {
    MR_ASSERT(rows_of(input, format, 1) == rows_of(input, format, size + 1));
  }
  if (input.empty() || size > limits::kKeyBytesMax) return 0;
  RowFields fields;
  fields.key = fields.value = std::string(input);
  const std::vector<Row> expected = {{std::string(input), std::string(input), {}, 0}};
  MR_ASSERT(rows_of(std::string(csv_header()) + csv_text(fields), RowFormat::kCsv, 7) == expected);
  const std::string base64 = "\"" + absl::Base64Escape(std::string(input)) + "\"";
  const std::string etcd = R"({"kvs":[{"key":)" + base64 + R"(,"value":)" + base64 + "}]}";
  MR_ASSERT(rows_of(etcd, RowFormat::kJsonLines, 7) == expected);
  const std::string consul = R"([{"key":"k","flags":0,"value":)" + base64 + "}]";
  const std::vector<Row> of_consul = {{"k", std::string(input), {}, 0}};
  MR_ASSERT(rows_of(consul, RowFormat::kJsonLines, 7) == of_consul);
  return 0;
}
