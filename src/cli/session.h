#pragma once
// What a command uses: the cluster, the terminal, and common rules for showing answers and
// errors.

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "cli/command.h"
#include "cli/documents.h"
#include "cli/output.h"
#include "client/access.h"
#include "client/api/call.h"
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
  json::value document{};         ///< The whole body of a typed response, also with unknown fields.

  explicit operator bool() const { return exit == Exit::kOk; }
};

/// The same with the struct of the response, which is empty after a failure.
template <class Response>
struct TypedAnswer : Answer {
  Response value{};

  const Response& operator*() const { return value; }
  const Response* operator->() const { return &value; }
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
  template <class Response>
  TypedAnswer<Response> call(client_api::Call<Response> call) {
    if (call.request.method == "GET") return read(std::move(call));
    return typed<Response>(judge_write(send_write(std::move(call.request))), call.shape,
                           Exit::kUnknown);
  }
  /// The same for a request that changes nothing. It never ends with Exit::kUnknown.
  template <class Response>
  TypedAnswer<Response> read(client_api::Call<Response> call) {
    return typed<Response>(judge(client_->call(std::move(call.request))), call.shape,
                           Exit::kFailure);
  }
  /// Calls `visit` with the answer for each page of a list, until a request fails.
  template <class Page>
  Exit for_each_page(const client_api::Call<Page>& first, const auto& visit) {
    for (std::string token;;) {
      const auto page = read(client_api::Call<Page>(first).with_parameter("page_token", token));
      if (!page) return page.exit;
      visit(page);
      const std::string before = std::exchange(token, page->next_page_token.value_or(""));
      if (token.empty() || token == before) return Exit::kOk;
    }
  }
  /// For optional data: asks once and does not complain.
  template <class Response>
  client_api::Reply<Response> peek(client_api::Call<Response> call) {
    return client_api::send(*client_, std::move(call).once());
  }
  /// The two halves of call() for a write, for a command that handles some errors itself.
  Result<client::Response> send_write(client::Request request);
  Answer judge_write(Result<client::Response> response) {
    return conclude(std::move(response), /*is_write=*/true);
  }
  /// The same for an existing result of a read.
  Answer judge(Result<client::Response> response);
  /// Those that the responses to this command have named, for conclude_withdrawal().
  UnconfirmedNodes take_unconfirmed() { return std::exchange(unconfirmed_, {}); }
  /// Refuses endpoints of two clusters. If none responds, the command decides whether to wait.
  Exit require_one_cluster();
  /// After a failure: the next write first looks for an endpoint that answers.
  void choose_endpoint_again() { has_chosen_endpoint_ = false; }

  /// The number that --group names. Empty for the sharded keyspace.
  const std::string& group() const { return options_.group; }
  /// For commands that make no sense for the sharded keyspace. Complains if there is no --group.
  bool require_group();
  /// "10000ms", for the parameter wait: makes the server answer before this program gives up.
  std::string server_wait() const;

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
  template <class Response>
  TypedAnswer<Response> typed(Answer answer, const client_api::Shape& shape, Exit if_malformed) {
    // The body of a response without fields may be a large value.
    if (!std::is_same_v<Response, client_api::NoFields> || !shape.what.empty())
      parse(answer, shape, client_api::FieldTypes::match<Response>, if_malformed);
    auto value = responses::from_json<Response>(answer.document);
    return {std::move(answer), std::move(value)};
  }
  void parse(Answer& answer, const client_api::Shape& shape, client_api::TypeCheck has_types,
             Exit if_malformed);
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
/// The exit status for an HTTP status.
Exit exit_of(int http_status);
/// Prints an error of src/backup, and returns its exit status.
Exit explain_backup_error(Session& session, const Status& status);
/// Parses a decimal number; nullopt for any other text.
std::optional<uint64_t> parse_number(std::string_view text);

}  // namespace multiraft::cli
