#pragma once
// Derives OpenAPI schemas from the structs in src/responses.

#include <boost/json/object.hpp>

namespace multiraft::rest {

/// The schemas of responses::AllResponses, by name. `types` is as for expand_schema().
boost::json::object response_schemas(const boost::json::object& types);

}  // namespace multiraft::rest
