#pragma once
// An application that puts a new key into the store and reads it back, again and again. Like a
// client of etcd, it retries on its next endpoint if a node is unavailable.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "store_calls.h"
#include "weak_scene.h"

namespace multiraft::sim {

/// Used on the executor of `calls`.
class WeakStoreClient {
 public:
  WeakStoreClient(WeakScene& scene, StoreCalls& calls, uint64_t number);

 private:
  using Take = std::function<void(const std::string& response)>;

  void pause();
  void put_and_get();
  void call(std::string method, std::string request, Take take);
  void attempt(uint32_t failures);
  uint64_t member_behind(uint64_t node) const;
  void retry(uint32_t failures, const std::string& why);

  WeakScene& scene_;
  StoreCalls& calls_;
  const std::string name_;
  uint64_t keys_ = 0;

  // -- About the current call.
  WeakJudge::CallId id_ = 0;
  std::vector<uint64_t> nodes_;
  std::string method_;
  std::string request_;
  std::string response_;
  Take take_;
  std::shared_ptr<StoreCall> attempt_;  ///< Null between two attempts.
};

}  // namespace multiraft::sim
