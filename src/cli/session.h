#pragma once
// What a command uses: the cluster, the terminal, and common rules for showing answers and
// errors.

#include <boost/json/value.hpp>

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command.h"
#include "cli/output.h"
#include "multiraft/client.h"

namespace multiraft::cli {

/// If the output cannot be written, these end the process with Exit::kFailure. They write the
/// reason to `err`, unless it is a closed pipe.
void write_or_exit(std::string_view text, std::FILE* out, std::FILE* err);
void flush_or_exit(std::FILE* out, std::FILE* err);

/// The answer to a successful request, or the exit status after a failed one.
struct Answer {
  Exit exit = Exit::kOk;
  client::Response response;

  explicit operator bool() const { return exit == Exit::kOk; }
  /// Parses the body as JSON; null if there is none.
  boost::json::value json() const;
};

class Session {
 public:
  struct Options {
    std::vector<std::string> endpoints;
    Format format = Format::kTable;
    int64_t timeout_ms = 15'000;
    std::string group;            ///< Empty: the sharded keyspace.
    client::Options credentials;  ///< Only its files and its token are set.

    client::Options client_options() const;
  };
  /// Reads the global options. kInvalidArgument names the one that is wrong.
  static Result<Options> read_options(const Arguments& arguments);

  /// Data is written to `out`, everything else to `err`.
  Session(Options options, std::unique_ptr<client::Client> client, std::FILE* out, std::FILE* err);

  const Options& options() const { return options_; }
  client::Client& client() { return *client_; }

  /// Sends the request. Explains an error on `err` and returns its exit status.
  Answer call(client::Request request, client::BodySink sink = nullptr);
  /// The same for a request that changes nothing and is answered with a JSON object. It never
  /// ends with Exit::kUnknown.
  Answer read(client::Request request);
  Answer get(std::string target);
  /// The same for an existing result of a read, with any body.
  Answer judge(Result<client::Response> response);
  /// After a failure: the next write first looks for an endpoint that answers.
  void choose_endpoint_again() { has_chosen_endpoint_ = false; }

  /// The path before /kv, /txn and /watch: "/v1/groups/7", or "/v1" if there is no --group.
  std::string keyspace() const;
  /// "wait=10000ms": makes the server answer before this program gives up.
  std::string wait_parameter() const;

  /// Writes to `out`. A failure ends the process.
  void write(std::string_view text) { write_or_exit(text, out_, err_); }
  void flush() { flush_or_exit(out_, err_); }
  /// Writes rows in the chosen format; a table has these columns.
  void show_rows(const std::vector<Column>& columns, const boost::json::value& document,
                 std::string_view rows_field);
  void show_card(const std::vector<Column>& columns, const boost::json::value& document);
  /// Writes one item of a stream: a line of JSON, or a YAML document. Not for tables.
  void show_item(const boost::json::value& item);
  /// Writes "multiraftctl: TEXT" to `err`.
  void complain(std::string_view text);
  Exit refuse_usage(std::string_view text);
  bool out_is_terminal() const;
  /// Shows progress on `err`: on a terminal in a single line that is overwritten, otherwise in a
  /// new line if the text has changed. An empty text ends it.
  void show_progress(const std::string& text);
  /// For commands that cannot be undone: explains what will happen. True if there is --yes, or if
  /// the user at the terminal agrees.
  bool is_confirmed(const Arguments& arguments, std::string_view plan);

 private:
  Answer conclude(Result<client::Response> response, bool is_write);
  Exit explain(const client::Response& response, bool is_write);

  const Options options_;
  const std::unique_ptr<client::Client> client_;
  std::FILE* const out_;
  std::FILE* const err_;
  std::string progress_;  ///< The last text shown.
  bool has_chosen_endpoint_ = false;
};

/// The field `name` of an object or, for bytes that are not text, `name`_base64. Empty if it has
/// neither.
std::string bytes_of(const boost::json::value& item, const std::string& name);
/// The exit status for an HTTP status.
Exit exit_of(int http_status);
/// Parses a decimal number; nullopt for any other text.
std::optional<uint64_t> parse_number(std::string_view text);

}  // namespace multiraft::cli
