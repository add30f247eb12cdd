#pragma once
// What a key of another server holds, piece by piece, for `troupe-server import`.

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

  /// What to ask for the next piece.
  virtual words question() const = 0;
  /// Takes the answer. Whether another piece follows.
  virtual bool take(net::answer piece) = 0;

  // ---- the piece that was taken last

  /// The commands that write it down in another server.
  virtual std::vector<words> writes() const = 0;
  /// What to ask a server that should have the same.
  virtual std::vector<words> checks() const = 0;
  /// Whether its answers say that it has.
  virtual bool is_same(const answers& heard) const = 0;
  /// Describes the difference, after is_same() has returned false for these replies.
  virtual std::string difference(const answers& /*replies*/) const { return "differs"; }
  /// The names of its hash fields, each of which may have a TTL. Empty for other types.
  virtual words hash_fields() const { return {}; }
};

/// How many elements to ask for at a time: few large ones, or many small ones.
class pace {
 public:
  std::size_t count() const { return count_; }
  void adapt_to(const contents::answers& elements);

 private:
  std::size_t count_ = 32;
};

/// What is read from its beginning to its end. Whoever has the same answers the same questions alike.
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

/// @param type  as TYPE answers
/// Null: nobody knows how to copy it.
std::unique_ptr<contents> contents_of(std::string_view type, const std::string& key);
std::unique_ptr<contents> contents_of_stream(const std::string& key);

} // namespace troupe::app
