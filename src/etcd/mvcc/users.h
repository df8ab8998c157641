#pragma once
// Users and roles. They are stored for programs that insist on making them, and have no effect.

#include <string_view>

#include "etcd/mvcc/writer.h"

namespace multiraft::mvcc {

/// `kind` is that of a call about users or roles, and `request` its message.
void run_user_command(Writer& writer, Kind kind, std::string_view request);

void answer_user(State& state, std::string_view name, Answer& answer);
void answer_users(State& state, Answer& answer);
void answer_role(State& state, std::string_view name, Answer& answer);
void answer_roles(State& state, Answer& answer);

}  // namespace multiraft::mvcc
