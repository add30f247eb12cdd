#pragma once
// A reply that waits for results from other nodes. It has one gap, or several if it is the reply to EXEC.

#include "server/cluster/client_messages.hpp"
#include "server/store/reply.hpp"

#include <functional>
#include <string>
#include <vector>

namespace troupe::resp {

/// Writes a command's reply from the sum of all nodes' results.
using result_formatter = std::function<void(store::reply& out, const cluster::client_result& result)>;

void add_result(cluster::client_result& sum, cluster::client_result result);

class partial_reply {
 public:
  /// Whether a gap waits for its result.
  bool is_waiting() const { return filled_ < gaps_.size(); }
  /// The approximate memory use.
  std::size_t bytes() const { return bytes_; }

  /// Appends a placeholder to `out`, which must become the argument of `set_reply`.
  /// @param position  of the command in its transaction, if there is one
  /// @param local  this node's result
  void add_gap(store::reply& out, std::size_t position, cluster::client_result local,
               result_formatter format);
  void set_reply(cluster::typed_reply reply);
  /// Fills the next gap.
  /// @param max_bytes  a gap that would make the reply longer gets an error
  void fill(cluster::client_result remote, std::size_t max_bytes);
  /// Returns the whole reply, and resets this object.
  cluster::typed_reply take();

 private:
  struct gap {
    std::size_t offset;
    std::size_t position;
    cluster::client_result local;
    result_formatter format;
  };

  std::vector<gap> gaps_;
  std::size_t filled_ = 0;
  std::string incomplete_; ///< with the placeholders
  std::size_t copied_ = 0; ///< the bytes of `incomplete_` that `complete_` stands for
  std::string complete_;
  cluster::outcome outcome_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::resp
