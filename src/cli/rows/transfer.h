#pragma once
// What the commands `export` and `import` share.

#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "cli/rows/row.h"
#include "cli/session.h"

namespace multiraft::cli {

struct FileCloser {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using File = std::unique_ptr<std::FILE, FileCloser>;

inline const OptionSpec kRowFormatOption = {
    "format", "FORMAT", "jsonl or csv; by default csv for a file that ends with .csv or .tsv"};

/// Ends the name of an export's file until the export has finished.
inline constexpr std::string_view kPartialSuffix = ".partial";

/// From --format, or else from the name of the file.
Result<RowFormat> row_format_of(const Arguments& arguments, const std::string& path);
/// Reads from the current position of `file`, which must outlive the result.
ByteSource bytes_of_file(std::FILE* file);
/// "PATH: No space left on device", from errno.
std::string file_error(const std::string& path);

/// A bar on a terminal; otherwise a line for each tenth of a long transfer.
void show_transfer(Session& session, uint64_t done, uint64_t total);
/// Names a step that precedes the transfer, wherever show_transfer() would show something.
void show_step(Session& session, const std::string& step, uint64_t total);

Command export_command();
Command import_command();

}  // namespace multiraft::cli
