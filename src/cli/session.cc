#include "cli/session.h"

#include <absl/strings/escaping.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/typed_text.h"
#include "cli/credentials.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

namespace json = boost::json;

std::string_view field(const json::value& problem, std::string_view name) {
  if (!problem.is_object()) return {};
  const json::value* value = problem.as_object().if_contains({name.data(), name.size()});
  if (value == nullptr || !value->is_string()) return {};
  return {value->as_string().data(), value->as_string().size()};
}

Status wrong(std::string message) { return {StatusCode::kInvalidArgument, std::move(message)}; }

/// Any thread may write, also from within a call that never returns, so this ends the process.
[[noreturn]] void end_without_output(std::FILE* err) {
  // A reader that has seen enough, such as `head`, needs no message.
  if (errno != EPIPE) {
    std::fprintf(err, "multiraftctl: cannot write the output: %s\n", std::strerror(errno));
    std::fflush(err);
  }
  std::_Exit(static_cast<int>(Exit::kFailure));
}

/// An answer that no node has sent says nothing about keys, conditions or what was applied.
Exit exit_of_foreign(int http_status) {
  if (http_status >= 500) return Exit::kUnknown;
  const Exit exit = exit_of(http_status);
  return exit == Exit::kUsage || exit == Exit::kNotAllowed ? exit : Exit::kFailure;
}

}  // namespace

void write_or_exit(std::string_view text, std::FILE* out, std::FILE* err) {
  if (std::fwrite(text.data(), 1, text.size(), out) != text.size()) end_without_output(err);
}

void flush_or_exit(std::FILE* out, std::FILE* err) {
  if (std::fflush(out) != 0 || std::ferror(out) != 0) end_without_output(err);
}

json::value Answer::json() const {
  boost::system::error_code error;
  json::value value = json::parse(response.body, error);
  return error ? json::value() : value;
}

Result<Session::Options> Session::read_options(const Arguments& arguments) {
  Options options;
  for (const std::string_view endpoint : typed_list(arguments.text("endpoints"))) {
    if (!endpoint.empty()) options.endpoints.emplace_back(endpoint);
  }
  if (options.endpoints.empty()) options.endpoints = {"localhost:9090"};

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
    options.timeout_ms = static_cast<int64_t>(*seconds) * 1000;
  }
  options.group = arguments.text("group");
  if (!options.group.empty() && !parse_number(options.group)) {
    return wrong("--group must be the number of a group, not \"" + options.group + "\"");
  }
  MR_RETURN_IF_ERROR(read_credentials(arguments, options.credentials));
  return options;
}

client::Options Session::Options::client_options() const {
  client::Options options = credentials;
  options.endpoints = endpoints;
  options.timeout_ms = timeout_ms;
  return options;
}

Session::Session(Options options, std::unique_ptr<client::Client> client, std::FILE* out,
                 std::FILE* err)
    : options_(std::move(options)), client_(std::move(client)), out_(out), err_(err) {}

Answer Session::call(client::Request request, client::BodySink sink) {
  if (request.method == "GET") return judge(client_->call(std::move(request), std::move(sink)));
  // A write to an endpoint that hangs would end in doubt. A read can pass over it, and the client
  // then stays with the one that has answered.
  if (options_.endpoints.size() > 1 && !std::exchange(has_chosen_endpoint_, true)) {
    client::Request probe;
    probe.target = "/livez";
    if (auto alive = client_->call(std::move(probe)); !alive) return judge(std::move(alive));
  }
  return conclude(client_->call(std::move(request), std::move(sink)), /*is_write=*/true);
}

Answer Session::judge(Result<client::Response> response) {
  Answer answer = conclude(std::move(response), /*is_write=*/false);
  if (answer.exit == Exit::kUnknown) {
    answer.exit = answer.response.status == 500 ? Exit::kFailure : Exit::kUnavailable;
  }
  return answer;
}

Answer Session::conclude(Result<client::Response> response, bool is_write) {
  if (!response) {
    const bool unknown = is_write && response.status().code() == StatusCode::kUnknownOutcome;
    complain(response.status().message() +
             (unknown ? "; the request may have been applied" : "; nothing was changed"));
    return {unknown ? Exit::kUnknown : Exit::kUnavailable, {}};
  }
  // Nodes send no pages; a proxy does, for example to ask for a password.
  if (response->status / 100 != 2 || response->field("Content-Type").starts_with("text/html")) {
    return {explain(*response, is_write), std::move(*response)};
  }
  return {Exit::kOk, std::move(*response)};
}

Answer Session::read(client::Request request) {
  Answer answer = judge(client_->call(std::move(request)));
  if (answer && !answer.json().is_object()) {
    complain("the answer of " + answer.response.endpoint + " is not a valid JSON document");
    answer.exit = Exit::kFailure;
  }
  return answer;
}

Answer Session::get(std::string target) {
  client::Request request;
  request.target = std::move(target);
  return read(std::move(request));
}

std::string Session::keyspace() const {
  return options_.group.empty() ? "/v1" : "/v1/groups/" + options_.group;
}

std::string Session::wait_parameter() const {
  constexpr int64_t kWaitMaxMs = 300'000;  // Servers refuse more.
  return "wait=" + std::to_string(std::min(options_.timeout_ms * 2 / 3, kWaitMaxMs)) + "ms";
}

/// Servers send errors as application/problem+json; a proxy may send anything.
Exit Session::explain(const client::Response& response, bool is_write) {
  if (client::problem_code(response).empty()) {
    complain(response.endpoint + " answered with HTTP status " + std::to_string(response.status) +
             ", but not as a multiraft node does; check the endpoint and any proxy before it");
    return exit_of_foreign(response.status);
  }
  boost::system::error_code error;
  const json::value problem = json::parse(response.body, error);
  const std::string_view code = field(problem, "code");
  if (options_.group.empty() && code == "no_such_path") {
    complain("the node at " + response.endpoint + " is too old for this request: upgrade it. " +
             "If it has no sharded keyspace, name a group with --group or MULTIRAFTCTL_GROUP");
    return Exit::kUsage;
  }
  std::string text(field(problem, "title"));
  if (text.empty())
    text = "the server answered with HTTP status " + std::to_string(response.status);
  if (const auto detail = field(problem, "detail"); !detail.empty()) {
    text += ": " + std::string(detail);
  }
  if (is_write && field(problem, "outcome") == "unknown") {
    text += "; the request may have been applied";
  }
  complain(text + " (" + std::string(code) + ", " + response.endpoint + ")");
  if (field(problem, "outcome") == "unknown") return Exit::kUnknown;
  return exit_of(response.status);
}

void Session::show_rows(const std::vector<Column>& columns, const json::value& document,
                        std::string_view rows_field) {
  if (options_.format == Format::kJson) return write(to_json(document));
  if (options_.format == Format::kYaml) return write(to_yaml(document));
  const json::value* rows =
      document.is_object()
          ? document.as_object().if_contains({rows_field.data(), rows_field.size()})
          : nullptr;
  write(to_table(columns, rows != nullptr && rows->is_array() ? rows->as_array() : json::array()));
}

void Session::show_card(const std::vector<Column>& columns, const json::value& document) {
  if (options_.format == Format::kJson) return write(to_json(document));
  if (options_.format == Format::kYaml) return write(to_yaml(document));
  write(to_card(columns, document));
}

void Session::show_item(const json::value& item) {
  write(options_.format == Format::kYaml ? "---\n" + to_yaml(item) : to_json(item));
}

void Session::complain(std::string_view text) {
  std::fprintf(err_, "multiraftctl: %s\n", printable_message(text).c_str());
}

Exit Session::refuse_usage(std::string_view text) {
  complain(text);
  return Exit::kUsage;
}

bool Session::out_is_terminal() const { return isatty(fileno(out_)) != 0; }

void Session::show_progress(const std::string& text) {
  const bool terminal = isatty(fileno(err_)) != 0;
  if (text == progress_) return;
  if (terminal) {
    // Deletes the old text first.
    std::fprintf(err_, "\r\033[K%s%s", printable_message(text).c_str(), text.empty() ? "" : " ");
  } else if (!text.empty()) {
    std::fprintf(err_, "%s\n", printable_message(text).c_str());
  }
  std::fflush(err_);
  progress_ = text;
}

bool Session::is_confirmed(const Arguments& arguments, std::string_view plan) {
  if (arguments.has("yes")) return true;
  std::fprintf(err_, "%s\n", printable_lines(plan).c_str());
  if (isatty(STDIN_FILENO) == 0) {
    complain("nothing was changed: repeat the command with --yes to confirm");
    return false;
  }
  std::fprintf(err_, "Type yes to continue: ");
  std::fflush(err_);
  char answer[8] = {};
  const bool agreed =
      std::fgets(answer, sizeof answer, stdin) != nullptr && std::string_view(answer) == "yes\n";
  if (!agreed) complain("nothing was changed");
  return agreed;
}

std::string bytes_of(const json::value& item, const std::string& name) {
  const json::object& object = item.as_object();
  if (const json::value* text = object.if_contains(name)) return std::string(text->as_string());
  if (const json::value* encoded = object.if_contains(name + "_base64")) {
    std::string bytes;
    absl::Base64Unescape({encoded->as_string().data(), encoded->as_string().size()}, &bytes);
    return bytes;
  }
  return {};
}

Exit exit_of(int http_status) {
  switch (http_status) {
    case 400:
    case 413:
    case 414:
    case 422:
      return Exit::kUsage;
    case 401:
    case 403:
      return Exit::kNotAllowed;
    case 404:
      return Exit::kNotFound;
    case 412:
      return Exit::kPrecondition;
    case 421:
    case 429:
    case 503:
    case 507:
      return Exit::kUnavailable;
    case 500:
    case 504:
      return Exit::kUnknown;
    default:
      return http_status / 100 == 2 ? Exit::kOk : Exit::kFailure;
  }
}

std::optional<uint64_t> parse_number(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace multiraft::cli
