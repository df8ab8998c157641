#pragma once
// What a command uses: the cluster, the terminal, and common rules for showing answers and
// errors.

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/command.h"
#include "cli/documents.h"
#include "cli/output.h"
#include "client/access.h"
#include "client/problem.h"
#include "multiraft/client.h"

namespace multiraft::cli {

/// If the output cannot be written, these end the process with Exit::kFailure. They write the
/// reason to stderr, unless it is a closed pipe.
void write_or_exit(std::string_view text, std::FILE* out);
void flush_or_exit(std::FILE* out);

/// The nodes that may not enforce a change of access yet, as a response names them.
struct UnconfirmedNodes {
  std::string list{};
  std::optional<uint64_t> seconds_max{};  ///< For how long they may still admit users, if known.

  static UnconfirmedNodes of(const client::Response& response);
};

/// The answer to a successful request, or the exit status after a failed one.
struct Answer {
  Exit exit = Exit::kOk;
  client::Response response;
  bool is_other_cluster = false;  ///< All endpoints lead to one, so that waiting will not help.

  explicit operator bool() const { return exit == Exit::kOk; }
  /// Parses the body as JSON; null if there is none.
  boost::json::value json() const { return parse_json(response.body); }
};

/// One page of a list, or the exit status after a failed request.
struct Page {
  Exit exit = Exit::kOk;
  json::array items{};
  std::string next{};  ///< "&page_token=...", which asks for the next page. Empty on the last one.
  bool has_snapshot_expired = false;
};

/// Data is written to stdout, everything else to stderr.
class Session {
 public:
  struct Options {
    client::Options client;
    bool has_endpoints = false;  ///< False if `client` has only the default one.
    Format format = Format::kTable;
    std::string group;  ///< Empty: the sharded keyspace.
  };
  /// Reads the global options. kInvalidArgument names the one that is wrong.
  static Result<Options> read_options(const Arguments& arguments);

  /// `access` is made from `options` on `env`, which must outlive the session.
  Session(Options options, env::Environment& env, client::Access access);

  const Options& options() const { return options_; }
  bool shows_tables() const { return options_.format == Format::kTable; }
  client::Client& client() { return *client_; }
  /// For further clients of the command. With these they share its cluster, its credentials and the
  /// names that it has resolved.
  env::Environment& environment() const { return env_; }
  const client::Access& access() const { return access_; }
  /// A client like client(), for calls at the same time.
  std::unique_ptr<client::Client> another_client() const;
  /// A client that uses only this address, with the time limits of `limits`.
  std::unique_ptr<client::Client> client_for(env::Address address,
                                             const client::Options& limits) const;
  /// Replaces client() by one from client_for().
  void continue_with(std::unique_ptr<client::Client> client) { client_ = std::move(client); }
  /// For a lasting load that any node can serve: continues at a random endpoint.
  void spread_load();

  /// Sends the request. Explains an error on stderr and returns its exit status.
  Answer call(client::Request request);
  /// The two halves of call() for a write, for a command that handles some errors itself.
  Result<client::Response> send_write(client::Request request);
  Answer judge_write(Result<client::Response> response) {
    return conclude(std::move(response), /*is_write=*/true);
  }
  /// The same as call() for a request that changes nothing and returns a JSON object. It
  /// never ends with Exit::kUnknown.
  Answer read(client::Request request);
  Answer get(std::string target) { return read(make_request("GET", std::move(target))); }
  /// The same for an existing result of a read, with any body.
  Answer judge(Result<client::Response> response);
  /// Gets the list in `field`. Without one it complains that the answer is not `what`.
  Page get_page(std::string target, std::string_view field, std::string_view what);
  /// For optional data: asks once and does not complain. Null without an answer.
  json::value peek(std::string target);
  /// Those that the responses to this command have named, for conclude_withdrawal().
  UnconfirmedNodes take_unconfirmed() { return std::exchange(unconfirmed_, {}); }
  /// After a failure: the next write first looks for an endpoint that answers.
  void choose_endpoint_again() { has_chosen_endpoint_ = false; }

  /// The path before /kv, /txn and /watch: "/v1/groups/7", or "/v1" if there is no --group.
  std::string keyspace() const;
  /// For commands that make no sense for the sharded keyspace. Complains if there is no --group.
  bool require_group();
  /// "wait=10000ms": makes the server answer before this program gives up.
  std::string wait_parameter() const;

  /// Writes to stdout. A failure ends the process.
  void write(std::string_view text) { write_or_exit(text, stdout); }
  void flush() { flush_or_exit(stdout); }
  /// Writes the document in the chosen format; in place of a table, `text`.
  void show(std::string_view text, const json::value& document);
  /// Writes rows in the chosen format; a table has these columns.
  void show_rows(const std::vector<Column>& columns, const json::value& document,
                 std::string_view rows_field);
  void show_card(const std::vector<Column>& columns, const json::value& document);
  /// These show the body of a successful answer, and return the exit status of any.
  Exit show_rows(const std::vector<Column>& columns, const Answer& answer,
                 std::string_view rows_field);
  Exit show_card(const std::vector<Column>& columns, const Answer& answer);
  /// A card of all fields, with their names as titles.
  void show_fields(const json::object& fields);
  /// Writes one item of a stream: a line of JSON, or a YAML document. Not for tables.
  void show_item(const json::value& item) { write(item_text(item)); }
  std::string item_text(const json::value& item) const;
  /// Writes "multiraftctl: TEXT" to stderr.
  void complain(std::string_view text);
  /// For commands that wait through an outage: says what the failed request got, and that we retry.
  void report_outage(const Result<client::Response>& response);
  /// Complains, and returns `exit`.
  Exit fail(Exit exit, std::string_view text);
  Exit refuse_usage(std::string_view text) { return fail(Exit::kUsage, text); }
  /// For a failure for which is_revoked_certificate() holds.
  Exit refuse_certificate(const std::string& why);
  bool out_is_terminal() const;
  /// Shows progress on stderr: on a terminal in a single line that is overwritten, otherwise in a
  /// new line if the text has changed. An empty text ends it.
  void show_progress(const std::string& text);
  /// For commands that cannot be undone: explains what will happen. True if there is --yes, or if
  /// the user at the terminal agrees.
  bool is_confirmed(const Arguments& arguments, std::string_view plan);

 private:
  Result<client::Response> send(client::Request request);
  Answer conclude(Result<client::Response> response, bool is_write);
  Exit explain(const client::Response& response, bool is_write);

  const Options options_;
  env::Environment& env_;
  const client::Access access_;
  std::unique_ptr<client::Client> client_;
  std::string progress_;  ///< The last text shown.
  bool has_chosen_endpoint_ = false;
  UnconfirmedNodes unconfirmed_;
};

/// Says in a few words why a request has failed.
std::string describe_failure(const Result<client::Response>& response);
using client::is_revoked_certificate;
/// True for a successful response to a watch, unless it is a proxy's page.
bool is_stream(const Result<client::Response>& response);
/// True if a node or a proxy cannot serve now, but may later.
bool is_outage(int http_status);
/// The exit status for an HTTP status.
Exit exit_of(int http_status);
/// Prints an error of src/backup, and returns its exit status.
Exit explain_backup_error(Session& session, const Status& status);
/// Parses a decimal number; nullopt for any other text.
std::optional<uint64_t> parse_number(std::string_view text);

}  // namespace multiraft::cli
