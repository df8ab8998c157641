// Serves the files of the console (console/README.md). They hold no data, so anybody may load them.

#include <array>
#include <string_view>

#include "rest/handlers.h"
#include "security/policy.h"

namespace multiraft::embedded {
std::string_view console_css();
std::string_view console_html();
std::string_view console_js();
std::string_view console_svg();
}  // namespace multiraft::embedded

namespace multiraft::rest {
namespace {

constexpr std::string_view kConsoleHeaders =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'\r\n"
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
    "Cache-Control: no-cache\r\n";

struct ConsoleFile {
  std::string_view name;
  std::string_view type;
  std::string_view (*contents)();
};

constexpr std::array<ConsoleFile, 4> kConsoleFiles = {{
    {"", "text/html; charset=utf-8", embedded::console_html},
    {"console.js", "text/javascript; charset=utf-8", embedded::console_js},
    {"console.css", "text/css; charset=utf-8", embedded::console_css},
    {"icon.svg", "image/svg+xml", embedded::console_svg},
}};

/// Why there is no console; empty if there is one.
std::string console_is_missing(bool is_wanted) {
  if (!is_wanted) return "the console is turned off by -console=false";
  return embedded::console_html().empty() ? "this binary was built without the console" : "";
}

}  // namespace

void serve_console(Call& call) {
  if (std::string why = console_is_missing(call.context.options.console); !why.empty()) {
    return send_problem(*call.exchange, api::no_such_path(std::move(why)));
  }
  if (call.path.name == "mode.txt") {
    // So that the page asks for a token at once, and not after a request has been refused.
    const bool is_strict = call.context.security_mode() == security::Mode::kStrict;
    return send_text(*call.exchange, kTextType, is_strict ? "strict" : "open");
  }
  for (const ConsoleFile& file : kConsoleFiles) {
    if (file.name != call.path.name) continue;
    http::Response& response = call.exchange->response;
    response.content_type = file.type;
    response.headers.append(kConsoleHeaders);
    response.tail = file.contents();
    return call.exchange->finish();
  }
  send_problem(*call.exchange, api::no_such_path("the console is at /console/"));
}

void to_console(Call& call) {
  const bool is_browser = call.head.accept.find("text/html") != std::string_view::npos;
  if (call.path.route->path == "/" &&
      (!is_browser || !console_is_missing(call.context.options.console).empty())) {
    return send_problem(*call.exchange,
                        api::no_such_path("there is no such path; data is at /v1/kv/{key}, and at "
                                          "/{group}/{key} with a number for the group"));
  }
  call.exchange->response.status = 302;
  // Relative, so that it also works below the path of a proxy.
  call.exchange->response.add_header("Location", "console/");
  call.exchange->finish();
}

}  // namespace multiraft::rest
