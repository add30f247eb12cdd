#pragma once
// Keeps new connections from delaying established ones.

#include "actors/runtime/asio.hpp"

#include <boost/asio/any_io_executor.hpp>

#include <memory>
#include <utility>

namespace troupe::net {

/// An Asio executor for accepts and the steps of TLS handshakes. Asio runs handlers in the order in which
/// they become ready, so a request would wait for every handshake before it. Handlers bound to this executor
/// wait in a separate queue, which each io_context works off in short slices between its other handlers. Use
/// it from the thread of the io_context.
class paced_executor {
 public:
  /// Not a constructor, with which Asio's check for an executor would depend on itself.
  static paced_executor on(const asio::any_io_executor& io);
  bool operator==(const paced_executor&) const = default;

  /// Never runs the function before it returns.
  template <class Function>
  void execute(Function function) const {
    enqueue(std::make_unique<step_of<Function>>(std::move(function)));
  }

 private:
  class queue;

  /// Asio's handlers cannot be copied, which std::function requires.
  struct step {
    virtual ~step() = default;
    virtual void run() = 0;
  };
  template <class Function>
  struct step_of final : step {
    explicit step_of(Function wrapped) : function(std::move(wrapped)) {}
    void run() override { function(); }
    Function function;
  };

  explicit paced_executor(queue* steps) : queue_(steps) {}
  void enqueue(std::unique_ptr<step> next) const;

  queue* queue_; ///< belongs to the io_context
};

} // namespace troupe::net
