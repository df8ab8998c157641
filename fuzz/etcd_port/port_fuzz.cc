// What a client sends to the port of a store: the relay's mark, gRPC, HTTP/1.1 and JSON. The first
// byte is the size of the pieces in which the rest arrives. Each input is sent to a port that
// admits the client, and to one that refuses it.

#include <array>
#include <memory>
#include <string>

#include "admission/controller.h"
#include "base/assert.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "etcd/port/frame_tracker.h"
#include "etcd/port/ports.h"
#include "fuzz/input.h"

namespace multiraft::fuzz {
namespace {

/// Returns each message, so the gateway also has to print whatever it has parsed.
class Mirror final : public grpc::Service {
 public:
  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override {
    ++open;
    return std::make_shared<Handler>(open, std::move(call));
  }
  int open = 0;

 private:
  class Handler final : public grpc::CallHandler {
   public:
    Handler(int& count, std::shared_ptr<grpc::Call> call) : open_(count), call_(std::move(call)) {}
    void on_message(std::string_view message) override {
      MR_ASSERT(call_->has_window());
      call_->send(std::string(message));
    }
    void on_half_close() override {
      MR_ASSERT(!call_->has_ended());
      call_->finish(grpc::Code::kOk, call_->metadata("text"));
    }
    void on_end() override {
      MR_ASSERT(call_->has_ended());
      --open_;
    }

   private:
    int& open_;
    const std::shared_ptr<grpc::Call> call_;
  };
};

void read_to_end(env::Stream& stream, std::span<char> buffer) {
  stream.read_some(buffer, [&stream, buffer](const Result<size_t>& size) {
    if (size && *size > 0) read_to_end(stream, buffer);
  });
}

void send_to_port(Input input, bool is_admitted) {
  env::SimScheduler scheduler(1);
  env::SimNetwork network(scheduler, 1);
  env::SimEnvironment machine(scheduler, std::make_unique<env::SimFileSystem>(), 1,
                              network.attach("node"));
  const std::unique_ptr<env::Executor> executor = machine.start_executor("worker");
  Mirror mirror;
  env::BlockingPool pool(machine, "pool", 2);
  admission::Controller admission(pool, machine.clock(), {executor.get()});
  etcd::PortOptions options;
  options.admission = [&admission]() -> admission::Controller& { return admission; };
  options.executor_of = [&executor](GroupId) -> env::Executor& { return *executor; };
  options.bytes_max = size_t{1} << 20;
  const std::unique_ptr<etcd::Ports> ports = etcd::Ports::create(machine, options);
  ports->set_service(GroupId(7), &mirror);
  // Without a security directory, a store with a CA admits nobody.
  ports->set_stores({{GroupId(7), 2379, is_admitted ? "" : "a CA", 100}});
  scheduler.run_until_idle();

  std::unique_ptr<env::Stream> client;
  machine.network().connect(*executor, {"node", 2379}, env::kSecond,
                            [&client](auto stream) { client = std::move(*stream); });
  scheduler.advance(env::kMillisecond);
  std::array<char, 4'096> answers{};
  read_to_end(*client, answers);
  const size_t piece_bytes = input.u8();
  for (bool may_write = true; may_write && !input.done();) {
    const std::string_view piece = piece_bytes == 0 ? input.rest() : input.bytes(piece_bytes);
    may_write = false;
    client->write({&piece, 1}, [&may_write](const Status& status) { may_write = status.is_ok(); });
    scheduler.advance(env::kMillisecond);
    if (!may_write) client->close();
  }
  client.reset();
  scheduler.advance(11 * env::kSecond);
  MR_ASSERT(mirror.open == 0);
  MR_ASSERT(ports->metrics().find("\nmultiraft_etcd_port_memory_bytes 0\n") != std::string::npos);
}

/// The relay must find the same gaps between frames, however the bytes arrive.
void track_frames(Input input) {
  const size_t piece_bytes = size_t{input.u8()} + 1;
  etcd::FrameTracker in_pieces;
  etcd::FrameTracker bytewise;
  while (!input.done()) {
    const std::string_view piece = input.bytes(piece_bytes);
    const size_t before_gap = in_pieces.skip_to_gap(piece);
    in_pieces.skip(piece.substr(before_gap));
    for (size_t i = 0; i < piece.size(); ++i) {
      if (i <= before_gap) MR_ASSERT(bytewise.is_at_gap() == (i == before_gap));
      bytewise.skip(piece.substr(i, 1));
    }
  }
}

}  // namespace
}  // namespace multiraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  for (const bool is_admitted : {true, false}) {
    multiraft::fuzz::send_to_port(multiraft::fuzz::Input(multiraft::fuzz::view_of(data, size)),
                                  is_admitted);
  }
  multiraft::fuzz::track_frames(multiraft::fuzz::Input(multiraft::fuzz::view_of(data, size)));
  return 0;
}
