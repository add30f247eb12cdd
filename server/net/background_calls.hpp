#pragma once

#include "actors/runtime/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include <functional>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>

namespace troupe::network {

/// Runs blocking calls that cannot be cancelled, each on a detached thread, so that a call that hangs delays
/// neither the others nor shutdown. Use it from the thread of the io_context.
class background_calls {
 public:
  using completion = std::function<void()>;

  explicit background_calls(asio::io_context& io) { gate_->io = &io; }
  ~background_calls() { abandon(); }
  background_calls(const background_calls&) = delete;
  background_calls& operator=(const background_calls&) = delete;

  /// Runs `work`, and then its result on the io_context. Returns false if no thread is available.
  /// @param work  must own all that it uses, and must not throw
  bool start(std::function<completion()> work) {
    try {
      std::thread([shared = gate_, call = std::move(work)] {
        auto on_done = call();
        if (const std::scoped_lock lock(shared->mutex); shared->io != nullptr)
          asio::post(*shared->io, [shared, done = std::move(on_done)] {
            if (shared->io != nullptr)
              done();
          });
      }).detach();
      return true;
    } catch (const std::system_error&) {
      return false;
    }
  }
  /// No completion runs from now on.
  void abandon() {
    const std::scoped_lock lock(gate_->mutex);
    gate_->io = nullptr;
  }

 private:
  struct gate {
    std::mutex mutex;
    asio::io_context* io = nullptr;
  };
  std::shared_ptr<gate> gate_ = std::make_shared<gate>();
};

} // namespace troupe::network
