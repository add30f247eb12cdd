#pragma once
// Reads a key's value from a remote server in chunks, for `troupe-server import`.

#include "actors/network/redis/remote_server.hpp"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::app {

/// The value of `name` in a RESP2 map (names and values in turn); null if it is absent.
net::answer map_value(const net::answer& map, std::string_view name);
/// Whether the reply says that the server does not implement the command.
bool is_unknown_command(const net::answer& reply);

/// Splits an array into batches that stay well below the target's reply limit. Returns the index at which
/// each batch starts, a multiple of `step`; the first is always 0.
std::vector<std::size_t> batch_starts(const net::remote_server::answers& elements, std::size_t step = 1);
/// Joins the replies for such batches into one array. Precondition: there is at least one.
net::answer join_batches(const net::remote_server::answers& replies);

class contents {
 public:
  using words = net::remote_server::words;
  using answers = net::remote_server::answers;

  virtual ~contents() = default;

  /// The command that reads the next chunk from the source.
  virtual words question() const = 0;
  /// Consumes the reply to that command. Returns whether more chunks follow.
  virtual bool take(net::answer piece) = 0;

  // ---- operations on the current chunk

  /// The commands that write the chunk to the target.
  virtual std::vector<words> writes() const = 0;
  /// The commands that read the chunk back from the target.
  virtual std::vector<words> checks() const = 0;
  /// Whether the replies to verify_commands() match the chunk.
  virtual bool is_same(const answers& heard) const = 0;
  /// Describes the difference, after matches() has returned false for these replies.
  virtual std::string difference(const answers& /*replies*/) const { return "differs"; }
  /// The names of its hash fields, each of which may have a TTL. Empty for other types.
  virtual words hash_fields() const { return {}; }
};

/// Adapts the number of elements per request to their size.
class pace {
 public:
  std::size_t count() const { return count_; }
  void adapt_to(const contents::answers& elements);

 private:
  std::size_t count_ = 32;
};

/// Reads an ordered value from start to end. Verifies a chunk by sending the same command to the target.
class in_order : public contents {
 public:
  words question() const final { return next_; }
  std::vector<words> checks() const override { return {asked_}; }
  bool is_same(const answers& heard) const override { return join_batches(heard) == piece_; }

 protected:
  void go_on(net::answer piece, words next) {
    piece_ = std::move(piece);
    asked_ = std::exchange(next_, std::move(next));
  }
  const net::answer& piece() const { return piece_; }

 private:
  words next_;
  words asked_;
  net::answer piece_;
};

/// Returns null if the type is unsupported.
/// @param type  the reply to TYPE
std::unique_ptr<contents> contents_of(std::string_view type, const std::string& key);
std::unique_ptr<contents> contents_of_stream(const std::string& key);

} // namespace troupe::app
