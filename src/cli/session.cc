#include "cli/session.h"

#include <unistd.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <charconv>
#include <utility>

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

}  // namespace

json::value Answer::json() const {
  boost::system::error_code error;
  json::value value = json::parse(response.body, error);
  return error ? json::value() : value;
}

Result<Session::Options> Session::read_options(const Arguments& arguments) {
  Options options;
  std::string_view endpoints = arguments.text("endpoints");
  while (!endpoints.empty()) {
    const size_t comma = std::min(endpoints.find(','), endpoints.size());
    if (comma > 0) options.endpoints.emplace_back(endpoints.substr(0, comma));
    endpoints.remove_prefix(std::min(comma + 1, endpoints.size()));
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
  return options;
}

Session::Session(Options options, std::unique_ptr<client::Client> client, std::FILE* out,
                 std::FILE* err)
    : options_(std::move(options)), client_(std::move(client)), out_(out), err_(err) {}

Answer Session::call(client::Request request, client::BodySink sink) {
  return judge(client_->call(std::move(request), std::move(sink)));
}

Answer Session::judge(Result<client::Response> response) {
  if (!response) {
    const bool unknown = response.status().code() == StatusCode::kUnknownOutcome;
    complain(response.status().message() +
             (unknown ? "; the request may have been applied" : "; nothing was changed"));
    return {unknown ? Exit::kUnknown : Exit::kUnavailable, {}};
  }
  if (response->status / 100 != 2) return {explain(*response), std::move(*response)};
  return {Exit::kOk, std::move(*response)};
}

Answer Session::get(std::string target) {
  client::Request request;
  request.target = std::move(target);
  return call(std::move(request));
}

std::string Session::keyspace() const {
  return options_.group.empty() ? "/v1" : "/v1/groups/" + options_.group;
}

std::string Session::wait_parameter() const {
  constexpr int64_t kWaitMaxMs = 300'000;  // Servers refuse more.
  return "wait=" + std::to_string(std::min(options_.timeout_ms * 2 / 3, kWaitMaxMs)) + "ms";
}

/// Servers send errors as application/problem+json; a proxy may send anything.
Exit Session::explain(const client::Response& response) {
  boost::system::error_code error;
  const json::value problem = json::parse(response.body, error);
  const std::string_view code = field(problem, "code");
  if (options_.group.empty() && code == "no_such_path") {
    complain("name a group with --group or MULTIRAFTCTL_GROUP");
    return Exit::kUsage;
  }
  std::string text(field(problem, "title"));
  if (text.empty())
    text = "the server answered with HTTP status " + std::to_string(response.status);
  if (const auto detail = field(problem, "detail"); !detail.empty()) {
    text += ": " + std::string(detail);
  }
  if (field(problem, "outcome") == "unknown") text += "; the request may have been applied";
  if (!code.empty()) text += " (" + std::string(code) + ", " + response.endpoint + ")";
  complain(text);
  return exit_of(response.status);
}

void Session::write(std::string_view text) { std::fwrite(text.data(), 1, text.size(), out_); }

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
  std::fprintf(err_, "multiraftctl: %.*s\n", static_cast<int>(text.size()), text.data());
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
    std::fprintf(err_, "\r\033[K%s%s", text.c_str(), text.empty() ? "" : " ");
  } else if (!text.empty()) {
    std::fprintf(err_, "%s\n", text.c_str());
  }
  std::fflush(err_);
  progress_ = text;
}

bool Session::is_confirmed(const Arguments& arguments, std::string_view plan) {
  if (arguments.has("yes")) return true;
  std::fprintf(err_, "%.*s\n", static_cast<int>(plan.size()), plan.data());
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
