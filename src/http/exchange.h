#pragma once
// One request and its answer, from the complete request until the answer is sent.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "env/clock.h"
#include "env/peer.h"
#include "http/message.h"

namespace multiraft::http {

class Bundle;
class Connection;
class ExchangePool;

/// Longer strings are freed before an exchange is reused.
inline constexpr size_t kReusedTextBytesMax = 1024;

inline constexpr env::MonotonicTime kNeverDue{INT64_MAX};

/// Data that a handler keeps for a request until it is answered. Reused with its exchange, so that
/// a request needs no allocation for it.
class HandlerState {
 public:
  virtual ~HandlerState() = default;
  /// Forgets the request.
  virtual void clear() = 0;
  /// The connection has closed before the request was answered.
  virtual void on_abandoned() {}
};

/// The object through which a handler answers, on its worker's thread. It lives as long as somebody
/// holds an ExchangePtr; if the connection is gone, is_abandoned() is true.
class Exchange {
 public:
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // -- Copied from the request, because the answer may need it after handle() has returned.
  Method method = Method::kOther;
  std::string target;
  std::string host;
  std::string request_id;  ///< From the client if valid, otherwise generated.
  // -- Set by the handler.
  size_t route = 0;  ///< For the statistics; see AccessStats.
  std::unique_ptr<HandlerState> state;

  Response response;

  /// Sends the response, once. It must not be changed afterwards. A body stream follows it.
  void finish();
  /// If finish() has not been called by then, this exchange is abandoned, and the client gets the
  /// response of Handler::time_out() instead. Not when abandoned.
  void respond_by(env::MonotonicTime time);
  /// When the request was complete.
  env::MonotonicTime started() const { return started_; }
  /// The body stream has more data. Call it after finish(), and never from BodyStream::next().
  void resume();
  /// True if the client is gone: nobody will see the response, and the server may be gone, too.
  bool is_abandoned() const { return connection_ == nullptr; }
  /// True if the request is one of those in a bundle. Its response must not be a stream.
  bool is_bundled() const { return bundle_ != nullptr; }
  /// A client that has closed its side normally still gets its response. After this call it counts
  /// as gone instead, as during a stream. For a response that hands over a resource. Only for an
  /// unsafe method, and not when abandoned.
  void abandon_when_client_closes();
  /// The address that the client used, like "127.0.0.1:9090". Not when abandoned.
  std::string local_address() const;
  /// The address of the client, with its port. Not when abandoned.
  std::string remote_address() const;
  /// What TLS has proved about the client. Not when abandoned.
  const env::Peer& peer() const;
  /// Counts memory that the request uses elsewhere until it is answered, such as a command that
  /// waits for its group. Calls add up. False if too much is in use already; then the request
  /// must be refused. Not when abandoned.
  [[nodiscard]] bool hold(size_t bytes);
  /// The budget for pieces of a streamed body. Not when abandoned.
  const std::shared_ptr<MemoryBudget>& budget() const;
  /// From now on, hold() and budget() use this part of the server's budget.
  void charge_to(std::shared_ptr<MemoryBudget> share) { share_ = std::move(share); }

 private:
  friend class AnswerQueue;
  friend class Bundle;
  friend class Connection;
  friend class ExchangePool;
  friend class ExchangePtr;
  Exchange() = default;

  Connection* connection_ = nullptr;
  ExchangePool* pool_ = nullptr;
  Exchange* next_ = nullptr;  ///< The connection's next, newer exchange.
  Bundle* bundle_ = nullptr;  ///< The bundle that carries it. Not valid when abandoned.
  size_t number_ = 0;         ///< Its position in that bundle.
  uint32_t references_ = 0;
  bool is_bundle_ = false;
  bool finished_ = false;
  bool safe_ = true;
  bool interim_ = false;    ///< For "100 Continue": not an answer.
  bool head_sent_ = false;  ///< For an answer with a stream.
  bool http11_ = true;
  env::MonotonicTime started_;
  env::MonotonicTime due_ = kNeverDue;
  std::shared_ptr<MemoryBudget> share_;
  size_t held_bytes_ = 0;
  std::shared_ptr<const MemoryCharge> held_;
};

/// A reference for use on one thread. One pointer in size, so that it fits into a Callback.
class ExchangePtr {
 public:
  ExchangePtr() = default;
  ExchangePtr(ExchangePtr&& other) noexcept : exchange_(std::exchange(other.exchange_, nullptr)) {}
  ExchangePtr& operator=(ExchangePtr&& other) noexcept {
    std::swap(exchange_, other.exchange_);
    return *this;
  }
  ~ExchangePtr() { reset(); }

  Exchange* operator->() const { return exchange_; }
  Exchange& operator*() const { return *exchange_; }
  explicit operator bool() const { return exchange_ != nullptr; }
  void reset();

 private:
  friend class AnswerQueue;
  friend class Bundle;
  friend class ExchangePool;
  explicit ExchangePtr(Exchange* exchange) : exchange_(exchange) { ++exchange->references_; }
  Exchange* exchange_ = nullptr;
};

/// Creates exchanges and keeps used ones for reuse. Exists until its owner has left and the last
/// exchange has been returned, because a handler may answer after the server has stopped.
class ExchangePool {
 public:
  struct Leave {
    void operator()(ExchangePool* pool) const { pool->leave(); }
  };

  ExchangePtr take();
  /// Number of exchanges in use.
  size_t outstanding() const { return outstanding_; }

 private:
  friend class ExchangePtr;
  void give_back(Exchange* exchange);
  void leave();
  ~ExchangePool();

  std::vector<Exchange*> spare_;
  size_t outstanding_ = 0;
  bool left_ = false;
};

}  // namespace multiraft::http
