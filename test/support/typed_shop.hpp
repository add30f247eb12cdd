#pragma once
// Two versions of a typed state machine, with each kind of declared change.

#include "protocol/typed/machine.hpp"

#include <map>

namespace shop_v1 {

enum class refusal { sold_out };
TROUPE_ENUM(refusal, sold_out);

struct stock {
  std::string item;
  std::uint8_t count = 0;
  TROUPE_FIELDS("stock", item, count);
};
struct buy {
  std::string item;
  TROUPE_FIELDS("buy", item);
};
struct look {
  std::string item;
  TROUPE_FIELDS("look", item);
};
struct shelf {
  std::uint8_t count = 0;
  TROUPE_FIELDS("shelf", count);
};

struct shop {
  using commands = troupe::commands<stock, buy, look>;
  std::map<std::string, shelf> shelves;
  std::uint8_t sold = 0;
  troupe::local<int> loads;
  TROUPE_FIELDS("shop", shelves, sold, loads);

  void apply(stock cmd) { shelves[std::move(cmd.item)].count = cmd.count; }
  std::expected<shelf, refusal> apply(const buy& cmd) {
    auto& found = shelves[cmd.item];
    if (found.count == 0)
      return std::unexpected(refusal::sold_out);
    --found.count, ++sold;
    return found;
  }
  shelf read(const look& cmd) const { return shelves.contains(cmd.item) ? shelves.at(cmd.item) : shelf{}; }
  void on_snapshot_loaded(troupe::log_index) { ++*loads; }
};

} // namespace shop_v1

/// Adds fields, an enumerator and commands, renames and reorders, and widens `sold`. No handler asks for the
/// version, except for that last change.
namespace shop_v2 {

enum class refusal { too_dear, none_left };
TROUPE_ENUM(refusal, too_dear, none_left);
TROUPE_ENUM_CHANGES(refusal, added(2, refusal::too_dear), renamed(refusal::none_left, "sold_out"));

struct fill {
  std::uint32_t price = 5;
  std::uint8_t count = 0;
  std::string name;
  TROUPE_FIELDS("fill", price, count, name);
  TROUPE_CHANGES(added(2, &fill::price, 1), renamed("stock"), renamed(&fill::name, "item"));
};
struct buy {
  std::string item;
  std::optional<std::uint32_t> max_price{};
  TROUPE_FIELDS("buy", item, max_price);
  TROUPE_CHANGES(added(2, &buy::max_price, {}));
};
using shop_v1::look;
struct close {
  TROUPE_FIELDS("close");
  TROUPE_CHANGES(added(2));
};
struct takings {
  TROUPE_FIELDS("takings");
  TROUPE_CHANGES(added(2));
};
struct shelf {
  std::uint8_t count = 0;
  std::uint32_t price = 0;
  std::uint64_t visits = 0;
  TROUPE_FIELDS("shelf", count, price, visits);
  TROUPE_CHANGES(added(2, &shelf::price, 1), added(2, &shelf::visits, 0));
};

struct shop {
  using commands = troupe::commands<takings, close, look, buy, fill>;
  std::map<std::string, shelf> shelves;
  std::uint8_t old_sold = 0;
  std::uint64_t sold = 0, income = 0;
  TROUPE_FIELDS("shop", shelves, old_sold, sold, income);
  TROUPE_CHANGES(renamed(&shop::old_sold, "sold"), removed(2, &shop::old_sold), added(2, &shop::sold, 0),
                 added(2, &shop::income, 100));

  void on_upgrade(std::uint32_t) { sold = old_sold; }
  void apply(const fill& cmd) {
    auto& found = shelves[cmd.name];
    found.count = cmd.count, found.price = cmd.price;
  }
  std::expected<shelf, refusal> apply(const buy& cmd) {
    auto& found = shelves[cmd.item];
    ++found.visits;
    if (found.count == 0)
      return std::unexpected(refusal::none_left);
    if (cmd.max_price && *cmd.max_price < found.price)
      return std::unexpected(refusal::too_dear);
    --found.count, ++old_sold, ++sold, income += found.price;
    return found;
  }
  void apply(const close&) { shelves.clear(); }
  shelf read(const look& cmd) const { return shelves.contains(cmd.item) ? shelves.at(cmd.item) : shelf{}; }
  std::pair<std::uint64_t, std::uint64_t> read(const takings&, const troupe::read_context& context) const {
    return {context.version < 2 ? old_sold : sold, income};
  }
};

} // namespace shop_v2
