#pragma once
// Reads a key's value from a remote server in chunks, for `troupe-server import`.

#include "actors/network/redis/resp_client.hpp"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::app {

/// The value of `name` in a RESP2 map (alternating names and values); null if it is absent.
network::resp_reply map_value(const network::resp_reply& map, std::string_view name);
/// Whether the reply says that the server does not implement the command.
bool is_unknown_command(const network::resp_reply& reply);

/// Splits an array into batches that stay well below the target's reply limit. Returns the index at which
/// each batch starts, a multiple of `step`; the first is always 0.
std::vector<std::size_t> batch_starts(const network::resp_client::reply_list& elements, std::size_t step = 1);
/// Joins the replies for such batches into one array. Precondition: there is at least one.
network::resp_reply join_batches(const network::resp_client::reply_list& replies);

class value_reader {
 public:
  using arg_list = network::resp_client::arg_list;
  using reply_list = network::resp_client::reply_list;

  virtual ~value_reader() = default;

  /// The command that reads the next chunk from the source.
  virtual arg_list read_command() const = 0;
  /// Consumes the reply to that command. Returns whether more chunks follow.
  virtual bool consume(network::resp_reply chunk) = 0;

  // ---- operations on the current chunk

  /// The commands that write the chunk to the target.
  virtual std::vector<arg_list> write_commands() const = 0;
  /// The commands that read the chunk back from the target.
  virtual std::vector<arg_list> verify_commands() const = 0;
  /// Whether the replies to verify_commands() match the chunk.
  virtual bool matches(const reply_list& replies) const = 0;
  /// Describes the difference, after matches() has returned false for these replies.
  virtual std::string difference(const reply_list& /*replies*/) const { return "differs"; }
  /// The hash fields in the chunk, each of which may have a TTL. Empty for other types.
  virtual arg_list hash_fields() const { return {}; }
};

/// Adapts the number of elements per request to their size.
class batch_sizer {
 public:
  std::size_t count() const { return count_; }
  void adapt_to(const value_reader::reply_list& elements);

 private:
  std::size_t count_ = 32;
};

/// Reads an ordered value from start to end. Verifies a chunk by sending the same command to the target.
class sequential_reader : public value_reader {
 public:
  arg_list read_command() const final { return next_command_; }
  std::vector<arg_list> verify_commands() const override { return {last_command_}; }
  bool matches(const reply_list& replies) const override { return join_batches(replies) == chunk_; }

 protected:
  void advance(network::resp_reply chunk, arg_list next) {
    chunk_ = std::move(chunk);
    last_command_ = std::exchange(next_command_, std::move(next));
  }
  const network::resp_reply& current_chunk() const { return chunk_; }

 private:
  arg_list next_command_;
  arg_list last_command_;
  network::resp_reply chunk_;
};

/// Returns null if the type is unsupported.
/// @param type  the reply to TYPE
std::unique_ptr<value_reader> make_value_reader(std::string_view type, const std::string& key);
std::unique_ptr<value_reader> make_stream_reader(const std::string& key);

} // namespace troupe::app
