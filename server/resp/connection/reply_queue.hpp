#pragma once
// Puts the replies of one connection in command order, although the store completes requests in any order.

#include "server/resp/connection/shared_message.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/node/backend.hpp"
#include "server/resp/node/dispatch_table.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <functional>
#include <string>
#include <vector>

namespace troupe::resp {

/// Post-processes the store's reply before it is sent.
using reply_hook = std::function<void(cluster::typed_reply& reply)>;

/// A command whose reply is not in the output buffer yet.
struct pending_reply {
  cluster::typed_reply reply;
  reply_hook hook;
  registered_command* command = nullptr;        ///< null: excluded from the statistics
  std::vector<registered_command*> transaction; ///< for EXEC: the queued commands
  monotonic_micros started_at{0};
  std::size_t request_bytes = 0;
  std::size_t allowance = 0;            ///< see `use_allowance`
  troupe::command args;                 ///< set if `command` is
  std::vector<message_ptr> followed_by; ///< push messages that must not overtake this reply
  resp::protocol protocol = protocol::resp2;
  bool is_ready = false;
  bool is_in_router = false;  ///< the router has the request, and will reply even if the client has gone
  bool is_suppressed = false; ///< by CLIENT REPLY
  bool tracks_reads = false;  ///< for CLIENT TRACKING
  bool may_be_stale = false;  ///< see `store_request`
  bool is_monitored = false;  ///< MONITOR has shown the command
  bool returns_data = false;  ///< see `expect_data`
};

/// Each command gets the next ticket, starting at 1.
class reply_queue {
 public:
  std::size_t size() const { return slots_.size() - head_; }
  bool is_empty() const { return size() == 0; }
  std::uint64_t first_ticket() const { return first_ticket_; }
  /// The ticket of the latest command.
  std::uint64_t last_ticket() const { return first_ticket_ + size() - 1; }
  /// Whether the connection must stop reading commands, to bound its pending requests and their replies.
  bool is_full() const {
    return size() >= max_pending_commands || size() * estimated_reply_bytes_ >= max_estimated_reply_bytes ||
           request_bytes_ >= max_pending_bytes;
  }
  /// The memory of the commands in the queue, here and in the router.
  std::size_t request_bytes() const { return request_bytes_; }
  /// The size of the replies, and of the references to push messages, that wait for an earlier reply.
  std::size_t ready_bytes() const { return ready_bytes_; }
  /// The size of those push messages.
  std::size_t shared_bytes() const { return shared_bytes_; }

  /// The reference is valid until the next `push` or `pop_ready`.
  pending_reply& push(std::size_t request_size);
  /// Notes that the reply may have stored data, and so any size.
  void expect_data(pending_reply& pending) {
    pending.returns_data = true;
    ++data_replies_;
  }
  /// How many such replies are in the queue.
  std::size_t data_replies() const { return data_replies_; }
  /// Charges a write to the client's allowance in the `write_window`, until its reply leaves the queue.
  void use_allowance(pending_reply& pending, std::size_t cost) {
    used_allowance_ += pending.allowance = cost;
  }
  std::size_t used_allowance() const { return used_allowance_; }
  /// Returns null unless the ticket awaits its reply.
  pending_reply* find(std::uint64_t ticket);
  void complete(pending_reply& pending, cluster::typed_reply&& reply);
  /// Makes a message follow the reply with this ticket. Returns false if that has left the queue.
  bool append_after(std::uint64_t ticket, const message_ptr& message);
  void discard_messages();
  /// Records the size of a reply from the store, for `is_full`.
  void observe_reply_size(std::size_t bytes);
  /// Removes the leading replies that are ready, and passes each to `consume`.
  template <class Consume>
  void pop_ready(Consume consume) {
    for (; !is_empty() && slots_[head_].is_ready; ++head_, ++first_ticket_) {
      auto& pending = slots_[head_];
      ready_bytes_ -= pending.reply.bytes.size();
      request_bytes_ -= pending.request_bytes;
      used_allowance_ -= pending.allowance;
      data_replies_ -= pending.returns_data ? 1 : 0;
      consume(pending);
      std::string().swap(pending.reply.bytes);
      if (!pending.followed_by.empty())
        release_messages(pending);
      pending.args = {};
    }
    compact();
  }

 private:
  void release_messages(pending_reply& pending);
  void compact();

  std::vector<pending_reply> slots_; ///< a queue that starts at `head_`
  std::size_t head_ = 0;
  std::uint64_t first_ticket_ = 1;
  std::size_t request_bytes_ = 0;
  std::size_t used_allowance_ = 0;
  std::size_t data_replies_ = 0;
  std::size_t ready_bytes_ = 0;
  std::size_t shared_bytes_ = 0;
  std::size_t estimated_reply_bytes_ = initial_reply_estimate; ///< a decaying maximum of recent reply sizes
};

} // namespace troupe::resp
