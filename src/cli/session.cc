#include "cli/session.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/typed_text.h"
#include "cli/credentials.h"
#include "cli/exit_cleanup.h"
#include "cli/one_cluster.h"
#include "client/api/cluster.h"
#include "client/api/keys.h"
#include "client/problem.h"
#include "responses/problem.h"

namespace multiraft::cli {
namespace {

/// A read would not settle it, because the write may be applied after that read.
constexpr const char* kUnknownOutcomeAdvice =
    "; the request may have been applied, or may still be. Retry it only if applying it twice does "
    "no harm";

Status wrong(std::string message) { return {StatusCode::kInvalidArgument, std::move(message)}; }

/// Any thread may write, also from within a call that never returns, so this ends the process.
[[noreturn]] void end_without_output() {
  // A reader that has seen enough, such as `head`, needs no message.
  if (errno != EPIPE) {
    std::fprintf(stderr, "multiraftctl: cannot write the output: %s\n", std::strerror(errno));
    std::fflush(stderr);
  }
  clean_up_and_exit(static_cast<int>(Exit::kFailure));
}

/// An answer that no node has sent says nothing about keys, conditions or what was applied.
Exit exit_of_foreign(int http_status) {
  if (http_status >= 500) return Exit::kUnknown;
  const Exit exit = exit_of(http_status);
  return exit == Exit::kUsage || exit == Exit::kNotAllowed ? exit : Exit::kFailure;
}

bool uses_tls(const client::Options& options) {
  return options.endpoints.front().starts_with("https://") || !options.ca_file.empty() ||
         !options.token.empty() || !options.token_file.empty() || !options.cert_file.empty();
}

/// What to do after a request that has got no response.
std::string next_step(const std::string& failure, const client::Options& options) {
  if (failure.find("its certificate is not accepted") == std::string::npos) {
    return "Check --endpoints and that the nodes are running, or raise --timeout";
  }
  return options.ca_file.empty()
             ? "Name the certificate authority (CA) of the server with --cacert FILE"
             : "Check that --cacert FILE has the CA of the server, and that the certificate names "
               "this host";
}

bool is_ordinary_write(const client::Request& request, const std::string& group) {
  const std::string keyspace = client_api::keyspace_path(group);
  return request.target.starts_with(keyspace + "/kv/") ||
         request.target.starts_with(keyspace + "/kv?key_base64=") ||
         request.target.starts_with(keyspace + "/txn");
}

}  // namespace

void write_or_exit(std::string_view text, std::FILE* out) {
  if (std::fwrite(text.data(), 1, text.size(), out) != text.size()) end_without_output();
}

void flush_or_exit(std::FILE* out) {
  if (std::fflush(out) != 0 || std::ferror(out) != 0) end_without_output();
}

Result<Session::Options> Session::read_options(const Arguments& arguments) {
  Options options;
  for (const std::string_view endpoint : typed_list(arguments.text("endpoints"))) {
    if (!endpoint.empty()) options.client.endpoints.emplace_back(endpoint);
  }
  options.has_endpoints = !options.client.endpoints.empty();
  if (!options.has_endpoints) options.client.endpoints = {"localhost:9090"};

  const std::string& format = arguments.text("output");
  if (format == "json") {
    options.format = Format::kJson;
  } else if (format == "yaml") {
    options.format = Format::kYaml;
  } else if (!format.empty() && format != "table") {
    return wrong("--output must be table, json or yaml, not \"" + format + "\"");
  }
  if (arguments.has("timeout")) {
    const auto seconds = parse_number(arguments.text("timeout"));
    if (!seconds || *seconds == 0 || *seconds > 86'400) {
      return wrong("--timeout must be a number of seconds from 1 to 86400");
    }
    options.client.timeout_ms = static_cast<int64_t>(*seconds) * 1000;
  }
  options.group = arguments.text("group");
  if (!options.group.empty() && !parse_number(options.group)) {
    return wrong("--group must be the number of a group, not \"" + options.group + "\"");
  }
  options.client.cluster_id = trim_blanks(arguments.text("cluster-id"));
  MR_RETURN_IF_ERROR(read_credentials(arguments, options.client));
  return options;
}

Session::Session(Options options, env::Environment& env, client::Access access)
    : options_(std::move(options)),
      env_(env),
      access_(std::move(access)),
      client_(make_checked_client(env_, access_, options_.client)) {}

std::unique_ptr<client::Client> Session::client_for(env::Address address,
                                                    const client::Options& limits) const {
  client::Access access = access_;
  access.endpoints = {std::move(address)};
  return client::make_client(env_, std::move(access), limits);
}

std::unique_ptr<client::Client> Session::another_client() const {
  return make_checked_client(env_, access_, options_.client);
}

void Session::spread_load() {
  client::Access access = access_;
  access.starts_at_random = true;
  client_ = make_checked_client(env_, std::move(access), options_.client);
  has_chosen_endpoint_ = false;
}

Exit Session::require_one_cluster() {
  const Status checked = check_one_cluster(env_, access_);
  return checked ? Exit::kOk : fail(Exit::kUnavailable, checked.message());
}

Exit run_command(const Command& command, Session& session, const Arguments& arguments) {
  const Exit checked = (command.uses & kChanges) != 0 ? session.require_one_cluster() : Exit::kOk;
  return checked == Exit::kOk ? command.run(session, arguments) : checked;
}

Result<client::Response> Session::send_write(client::Request request) {
  // A write to an endpoint that hangs would end in doubt. A read can pass over it, and the client
  // then stays with the one that has answered.
  if (access_.may_have_alternatives() && !std::exchange(has_chosen_endpoint_, true)) {
    auto alive = client_->call(client_api::get_livez().request);
    if (!alive) return alive.status();
    // Writes of keys must stay fast, so they leave it to the client, which asks the other endpoints
    // only if the first is down.
    if (!is_ordinary_write(request, options_.group)) {
      MR_RETURN_IF_ERROR(check_one_cluster(env_, access_));
    }
  }
  return client_->call(std::move(request));
}

Answer Session::judge(Result<client::Response> response) {
  Answer answer = conclude(std::move(response), /*is_write=*/false);
  if (answer.exit == Exit::kUnknown) {
    answer.exit = answer.response.status == 500 ? Exit::kFailure : Exit::kUnavailable;
  }
  return answer;
}

UnconfirmedNodes UnconfirmedNodes::of(const client::Response& response) {
  return {printable(response.field("Multiraft-Unconfirmed-Nodes")),
          parse_number(response.field("Multiraft-Unconfirmed-Seconds"))};
}

Answer Session::conclude(Result<client::Response> response, bool is_write) {
  if (!response) {
    const bool unknown = is_write && response.status().code() == StatusCode::kUnknownOutcome;
    const std::string& why = response.status().message();
    if (response.status().code() == StatusCode::kWrongNode) {
      return {fail(Exit::kUnavailable, why), {}, /*is_other_cluster=*/true};
    }
    if (response.status().code() == StatusCode::kUnsupported) return {refuse_usage(why), {}};
    if (is_revoked_certificate(response.status())) return {refuse_certificate(why), {}};
    complain(why + (unknown ? kUnknownOutcomeAdvice
                            : "; nothing was changed. " + next_step(why, options_.client)));
    return {unknown ? Exit::kUnknown : Exit::kUnavailable, {}};
  }
  // Nodes send no pages; a proxy does, for example to ask for a password.
  if (response->status / 100 != 2 || response->field("Content-Type").starts_with("text/html")) {
    return {explain(*response, is_write), std::move(*response)};
  }
  // After 202 the change is still to come.
  if (auto found = UnconfirmedNodes::of(*response);
      !found.list.empty() && response->status != 202) {
    unconfirmed_ = std::move(found);
  }
  return {Exit::kOk, std::move(*response)};
}

Exit Session::refuse_certificate(const std::string& why) {
  return fail(Exit::kNotAllowed,
              "the client certificate is revoked; ask an admin for a new one (" + why + ")");
}

void Session::parse(Answer& answer, const client_api::Shape& shape, client_api::TypeCheck has_types,
                    Exit if_malformed) {
  if (!answer) return;
  if (const auto failure =
          client_api::read_document(answer.response, shape, has_types, answer.document)) {
    answer.exit = fail(if_malformed, client_api::status_of(*failure).message());
  }
}

bool Session::require_group() {
  if (options_.group.empty()) {
    complain(
        "name a group with --group; for the sharded keyspace, `multiraftctl range list` shows the "
        "ranges with their leaders and nodes");
  }
  return !options_.group.empty();
}

std::string Session::server_wait() const {
  constexpr int64_t kWaitMaxMs = 300'000;  // Servers refuse more.
  return std::to_string(std::min(options_.client.timeout_ms * 2 / 3, kWaitMaxMs)) + "ms";
}

/// Servers send errors as application/problem+json; a proxy may send anything.
Exit Session::explain(const client::Response& response, bool is_write) {
  if (client::problem_code(response).empty()) {
    complain(response.endpoint + " responded with HTTP status " + std::to_string(response.status) +
             ", but not as a multiraft node does; check the endpoint and any proxy before it");
    if (response.status == 400 && !uses_tls(options_.client)) {
      complain("if that port expects TLS, write the endpoint as https://" + response.endpoint);
    }
    return exit_of_foreign(response.status);
  }
  const auto problem = responses::from_text<responses::Problem>(response.body);
  const std::string& code = problem.code;
  if ((options_.group.empty() && code == "no_such_path") || code == "method_not_allowed") {
    complain("the node at " + response.endpoint + " is too old for this request: upgrade it, " +
             "name an upgraded node with --endpoints, or use the multiraftctl of its release");
    return Exit::kUsage;
  }
  std::string text = problem.title;
  if (text.empty())
    text = "the server responded with HTTP status " + std::to_string(response.status);
  if (!problem.detail.empty()) text += ": " + problem.detail;
  const bool is_unknown = problem.outcome == "unknown";
  if (is_write && is_unknown) text += kUnknownOutcomeAdvice;
  complain(text + " (" + code + ", " + response.endpoint + ")");
  if (client::problem_code(response) == "out_of_bounds") return Exit::kPrecondition;
  return is_unknown ? Exit::kUnknown : exit_of(response.status);
}

void Session::show(std::string_view text, const json::value& document) {
  if (shows_tables()) return write(text);
  write(options_.format == Format::kYaml ? to_yaml(document) : to_json(document));
}

void Session::show_rows(const std::vector<Column>& columns, const json::value& document,
                        std::string_view rows_field) {
  show(shows_tables() ? to_table(columns, rows_of(document, rows_field)) : "", document);
}

void Session::show_card(const std::vector<Column>& columns, const json::value& document) {
  show(shows_tables() ? to_card(columns, document) : "", document);
}

Exit Session::show_rows(const std::vector<Column>& columns, const Answer& answer,
                        std::string_view rows_field) {
  if (answer) show_rows(columns, answer.document, rows_field);
  return answer.exit;
}

Exit Session::show_card(const std::vector<Column>& columns, const Answer& answer) {
  if (answer) show_card(columns, answer.document);
  return answer.exit;
}

void Session::show_fields(const json::object& fields) {
  std::vector<Column> columns;
  for (const auto& field : fields) columns.push_back({field.key(), field.key()});
  show_card(columns, fields);
}

std::string Session::item_text(const json::value& item) const {
  return options_.format == Format::kYaml ? "---\n" + to_yaml(item) : to_json(item);
}

void Session::complain(std::string_view text) {
  stop_if_exiting();
  std::fprintf(stderr, "multiraftctl: %s\n", printable_message(text).c_str());
}

void Session::report_outage(const Result<client::Response>& response) {
  show_progress("");
  if (response && client::problem_code(*response) == "fenced") {
    return complain("waiting until the keys are open: " +
                    responses::from_text<responses::Problem>(response->body).detail);
  }
  complain("the cluster is unavailable: " + describe_failure(response) + "; waiting for it");
}

Exit Session::fail(Exit exit, std::string_view text) {
  complain(text);
  return exit;
}

bool Session::out_is_terminal() const { return isatty(STDOUT_FILENO) != 0; }

void Session::show_progress(const std::string& text) {
  stop_if_exiting();
  const bool terminal = isatty(STDERR_FILENO) != 0;
  if (text == progress_) return;
  if (terminal) {
    // Deletes the old text first.
    std::fprintf(stderr, "\r\033[K%s%s", printable_message(text).c_str(), text.empty() ? "" : " ");
  } else if (!text.empty()) {
    std::fprintf(stderr, "%s\n", printable_message(text).c_str());
  }
  std::fflush(stderr);
  progress_ = text;
}

bool Session::is_confirmed(const Arguments& arguments, std::string_view plan) {
  if (arguments.has("yes")) return true;
  std::fprintf(stderr, "%s\n", printable_lines(plan).c_str());
  if (isatty(STDIN_FILENO) == 0) {
    complain("nothing was changed: run the command again with --yes to confirm");
    return false;
  }
  std::fprintf(stderr, "Type yes to continue: ");
  std::fflush(stderr);
  char answer[8] = {};
  const bool agreed =
      std::fgets(answer, sizeof answer, stdin) != nullptr && std::string_view(answer) == "yes\n";
  if (!agreed) complain("nothing was changed, because the reply was not the word yes");
  return agreed;
}

std::string describe_failure(const Result<client::Response>& response) {
  if (!response) return response.status().message();
  return response->endpoint + " returned " + client::describe_refusal(*response);
}

bool is_stream(const Result<client::Response>& response) {
  return response && response->status / 100 == 2 &&
         !response->field("Content-Type").starts_with("text/html");
}

Exit exit_of(int http_status) {
  const auto is_one_of = [http_status](std::initializer_list<int> statuses) {
    return std::ranges::count(statuses, http_status) > 0;
  };
  if (is_one_of({400, 413, 414, 422})) return Exit::kUsage;
  if (is_one_of({401, 403})) return Exit::kNotAllowed;
  if (http_status == 404) return Exit::kNotFound;
  if (http_status == 412) return Exit::kPrecondition;
  if (is_one_of({421, 429, 503, 507})) return Exit::kUnavailable;
  if (is_one_of({500, 504})) return Exit::kUnknown;
  return http_status / 100 == 2 ? Exit::kOk : Exit::kFailure;
}

std::optional<uint64_t> parse_number(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace multiraft::cli
