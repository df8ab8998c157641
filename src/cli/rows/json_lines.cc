// Rows as JSON Lines.

#include <utility>

#include "base/typed_text.h"
#include "cli/rows/entry_decoder.h"
#include "cli/rows/row.h"

namespace multiraft::cli {
namespace {

class JsonLinesReader final : public RowReader {
 public:
  explicit JsonLinesReader(LineReader& lines) : lines_(lines) {}

  Result<std::optional<Row>> next() override {
    for (;;) {
      const auto text = lines_.next();
      if (text && !*text) break;
      line = lines_.number();
      if (!text) return text.status();
      // This also removes the byte order marks within files that were joined.
      const std::string_view trimmed = trim_blanks(**text);
      if (trimmed.empty()) continue;
      if (trimmed == "{" && !lines_.was_complete()) return cut_off_export();
      Result<JsonEntry> entry = parse_json_entry(trimmed);
      if (!entry) return entry.status();
      Result<Row> row = decoder_.decode(std::move(*entry), EntryDecoder::Place::kLine);
      if (!row) return row.status();
      return std::optional<Row>(std::move(*row));
    }
    MR_RETURN_IF_ERROR(decoder_.check_values());
    decoder_.note_losses();
    return std::optional<Row>();
  }

 private:
  LineReader& lines_;
  EntryDecoder decoder_{notes};
};

}  // namespace

std::unique_ptr<RowReader> make_json_lines_reader(LineReader& lines) {
  return std::make_unique<JsonLinesReader>(lines);
}

}  // namespace multiraft::cli
