#pragma once
// The responses below /v1/auth.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct Grant {
  static constexpr std::string_view kSchema = "Grant";
  std::string role{};
  std::optional<std::string> group{};
  std::optional<std::string> prefix{};

  static void fields(auto& io, auto& self) {
    io(one_of("'reader' 'writer' 'monitor' 'operator' 'backup' 'admin'"), "role", self.role);
    io(kText, "group", self.group,
       "For a reader or writer: the number of a group, sharded, or * for all");
    io(kBytes, "prefix", self.prefix);
  }
};

struct Identity {
  static constexpr std::string_view kSchema = "Identity";
  Nullable<std::string> user{};
  std::vector<Grant> grants{};
  std::string security{};

  static void fields(auto& io, auto& self) {
    io(kText, "user", self.user, "Null if the request needed no credentials");
    io(kObject, "grants", self.grants);
    io(one_of("'off' 'permissive' 'strict'"), "security", self.security);
  }
};

struct User {
  static constexpr std::string_view kSchema = "User";
  std::string name{};
  std::vector<Grant> grants{};
  uint64_t tokens = 0;
  std::string etag{};

  static void fields(auto& io, auto& self) {
    io(kText, "name", self.name);
    io(kObject, "grants", self.grants);
    io(kCount, "tokens", self.tokens);
    io(kText, "etag", self.etag, "For If-Match, in double quotes");
  }
};

struct Users {
  static constexpr std::string_view kSchema = "Users";
  std::vector<User> users{};

  static void fields(auto& io, auto& self) { io(kObject, "users", self.users); }
};

struct Token {
  static constexpr std::string_view kSchema = "Token";
  std::string id{};
  std::string created_at{};
  std::optional<std::string> expires_at{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kTime, "created_at", self.created_at);
    io(kTime, "expires_at", self.expires_at);
  }
};

struct Tokens {
  static constexpr std::string_view kSchema = "Tokens";
  std::vector<Token> tokens{};

  static void fields(auto& io, auto& self) { io(kObject, "tokens", self.tokens); }
};

struct CreatedToken {
  static constexpr std::string_view kSchema = "CreatedToken";
  std::string id{};
  std::string token{};
  std::string created_at{};
  std::optional<std::string> expires_at{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kText, "token", self.token, "The secret, which cannot be shown again");
    io(kTime, "created_at", self.created_at);
    io(kTime, "expires_at", self.expires_at);
  }
};

struct Revocation {
  static constexpr std::string_view kSchema = "Revocation";
  std::string fingerprint{};
  std::string note{};
  std::string state{};

  static void fields(auto& io, auto& self) {
    io(kText, "fingerprint", self.fingerprint);
    io(kText, "note", self.note);
    io(one_of("'revoked' 'pending'"), "state", self.state);
  }
};

struct NodeCertificate {
  static constexpr std::string_view kSchema = "NodeCertificate";
  uint64_t id = 0;
  Nullable<std::string> fingerprint{};
  bool revoked_on_removal = false;

  static void fields(auto& io, auto& self) {
    io(kNode, "id", self.id);
    io(kText, "fingerprint", self.fingerprint, "Null if the node issues its own certificates");
    io(kFlag, "revoked_on_removal", self.revoked_on_removal);
  }
};

struct Revocations {
  static constexpr std::string_view kSchema = "Revocations";
  std::vector<Revocation> revocations{};
  std::vector<NodeCertificate> nodes{};

  static void fields(auto& io, auto& self) {
    io(kObject, "revocations", self.revocations);
    io(kObject, "nodes", self.nodes);
  }
};

}  // namespace multiraft::responses
