#pragma once
// An application that makes one call after the other with the real C++ client. It is the only
// writer of its keys and no call may fail, so it knows what each read must return. Now and then it
// restarts with new clients, which know nothing about the nodes.

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "weak_scene.h"
#include "weak_watch.h"

namespace multiraft::sim {

/// Each key begins with one of these, and each of them begins a range.
inline constexpr std::array<const char*, 3> kWeakPrefixes = {"a", "b", "c"};
inline constexpr GroupId kWeakGroup{2};

/// Used on the scene's executor.
class WeakApplication {
 public:
  WeakApplication(WeakScene& scene, uint64_t number);

 private:
  using Next = std::function<void()>;
  using Take = std::function<void(const client::Response&)>;
  using Rows = std::map<std::string, std::string>;
  /// The sharded keyspace, or an explicit group.
  struct Space {
    std::string path;
    Rows rows{};
    std::unique_ptr<WeakWatch> watch{};
    std::string watched_key{};
  };

  void restart();
  void pause();
  void act();

  void put(Space& space, const std::string& key, const std::string& value, Next next);
  void remove(Space& space, Next next);
  void get(Space& space, Next next);
  void scan(const Space& space, const std::string& query, Rows found, Next next);
  void transact(Space& space, Next next);
  void write_and_follow(Space& space, Next next);
  void read_at_snapshot(Next next);

  void call(const client::Request& request, Take take);
  client::Request request(const char* method, const Space& space, const std::string& rest) const;
  std::string any_key();
  std::string new_value();
  void expect(bool holds, const std::string& what);

  WeakScene& scene_;
  const std::string name_;
  Space keyspace_{"/v1"};
  Space group_{"/v1/groups/" + to_string(kWeakGroup)};
  uint64_t values_ = 0;

  // -- Until the next restart.
  std::unique_ptr<client::Caller> caller_;
  Endpoints endpoints_ = Endpoints::kAll;
  uint64_t weak_node_ = 0;
  bool follows_redirects_ = true;
  uint64_t steps_left_ = 0;
};

}  // namespace multiraft::sim
