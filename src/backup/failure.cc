#include "backup/failure.h"

#include "backup/answers.h"
#include "client/problem.h"

namespace multiraft::backup {

Status status_of(const Failure& failure) {
  if (failure) return problem_of(*failure);
  // These requests change no keys, so it does not matter whether they were applied.
  const bool is_unknown = failure.status().code() == StatusCode::kUnknownOutcome;
  return is_unknown ? Status(StatusCode::kUnavailable, failure.status().message())
                    : failure.status();
}

bool is_temporary(const Failure& failure) {
  return status_of(failure).code() == StatusCode::kUnavailable && !is_too_old(failure) &&
         !client::is_revoked_certificate(failure.status());
}

bool is_too_old(const Failure& failure) {
  const std::string_view code = failure ? client::problem_code(*failure) : "";
  return code == "upgrade_needed" || code == "no_such_path";
}

bool is_history_gone(const Failure& failure) {
  return failure && failure->status == 410 && !client::problem_code(*failure).empty();
}

bool has_code(const Failure& failure, std::string_view code) {
  return failure && client::problem_code(*failure) == code;
}

}  // namespace multiraft::backup
