#pragma once
// Formats answers for people (tables) and for programs (JSON, YAML).

#include <boost/json/value.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace multiraft::cli {

enum class Format { kTable, kJson, kYaml };

struct Column {
  std::string_view title;  ///< "API ADDRESS"
  std::string_view field;  ///< In the object of each row: "api_address", "disk.free_bytes"
};

/// A line of titles, then one line per row, with aligned columns. Numbers are aligned to the right.
/// "-" means that a row has no such field.
std::string to_table(const std::vector<Column>& columns, const boost::json::array& rows);
/// One line per column: "title  value".
std::string to_card(const std::vector<Column>& columns, const boost::json::value& row);
/// Ends with a line feed.
std::string to_json(const boost::json::value& value);
std::string to_yaml(const boost::json::value& value);

/// Replaces bytes that would disturb a terminal or split a line by \n, \t, \\ or \xNN. UTF-8 stays.
std::string printable(std::string_view bytes);
/// The same for a sentence, which nobody decodes: backslashes stay.
std::string printable_message(std::string_view text);
/// The same for several lines: line feeds and tabs stay as well.
std::string printable_lines(std::string_view text);
/// "1.5 GiB"
std::string byte_size(uint64_t bytes);

}  // namespace multiraft::cli
