#pragma once
// The parts of a request, and the responses that the model of the API returns.

#include <boost/json/value.hpp>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/client.h"
#include "registry/command.h"

namespace multiraft::backup_sim {

struct Route {
  /// `whole` outlives it.
  explicit Route(const client::Request& whole);

  const std::string& collection() const { return path[2]; }
  const std::string& name() const { return path[3]; }
  bool is(std::string_view method, std::string_view action = "") const {
    return request.method == method && path[4] == action;
  }
  /// Empty if the query lacks it.
  std::string parameter(const std::string& parameter_name) const;
  /// The same for a key, which may also come as `parameter_name`_base64.
  std::string key_parameter(const std::string& parameter_name) const;

  const client::Request& request;
  std::vector<std::string> path;  ///< "", "v1", the collection, the name and the action.
  std::string query;
  boost::json::value body;
};

client::Response respond(int status, std::string body = {});
client::Response respond_with(const boost::json::value& document);
client::Response problem(int status, const std::string& code,
                         const std::string& detail = "refused");
/// `status` is that of a success.
client::Response respond_to(const registry::RegistryOutcome& outcome, int status);
/// 0 if the text does not begin with a digit.
uint64_t leading_number(const std::string& text);

}  // namespace multiraft::backup_sim
