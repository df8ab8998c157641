#include "client/api/failure.h"

#include <utility>

#include "client/policy.h"
#include "client/problem.h"
#include "responses/problem.h"
#include "responses/reader.h"

namespace multiraft::client_api {

bool is_temporary(const Failure& failure) {
  if (failure) {
    return client::policy::is_temporary(failure->status, client::problem_code(*failure)) &&
           !is_too_old(failure);
  }
  const StatusCode code = failure.status().code();
  return (code == StatusCode::kUnavailable || code == StatusCode::kUnknownOutcome) &&
         !client::is_revoked_certificate(failure.status());
}

bool is_too_old(const Failure& failure) {
  return has_code(failure, "upgrade_needed") || has_code(failure, "no_such_path");
}

bool is_history_gone(const Failure& failure) {
  return failure && failure->status == 410 && !client::problem_code(*failure).empty();
}

bool has_code(const Failure& failure, std::string_view code) {
  return failure && client::problem_code(*failure) == code;
}

Status status_for(int http_status, std::string message) {
  // A full disk is not worth a retry, but it is no fault of the request either.
  const bool is_unavailable = client::policy::is_temporary(http_status, "") || http_status == 507;
  const StatusCode code = is_unavailable       ? StatusCode::kUnavailable
                          : http_status == 404 ? StatusCode::kNotFound
                          : http_status == 409 ? StatusCode::kConflict
                                               : StatusCode::kInvalidArgument;
  return {code, std::move(message)};
}

Status status_of(const Failure& failure) {
  if (!failure) {
    const bool is_unknown = failure.status().code() == StatusCode::kUnknownOutcome;
    return is_unknown ? Status(StatusCode::kUnavailable, failure.status().message())
                      : failure.status();
  }
  const std::string code(client::problem_code(*failure));
  const std::string detail = responses::from_text<responses::Problem>(failure->body).detail;
  Status problem =
      status_for(failure->status, detail + " (" + code + ", " + failure->endpoint + ")");
  if (!code.empty()) return problem;
  return {problem.code() == StatusCode::kUnavailable ? problem.code() : StatusCode::kInternal,
          failure->endpoint + " responded with HTTP status " + std::to_string(failure->status) +
              ", but not as a multiraft node does; check the endpoint and any proxy before it"};
}

}  // namespace multiraft::client_api
