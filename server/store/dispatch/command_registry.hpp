#pragma once
// Looks up rows of the command table by name.

#include "server/store/dispatch/command_info.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace troupe::store {

/// An immutable set of commands. Lookups ignore case and return an index into `commands()`.
class command_registry {
 public:
  /// Adds a container for subcommands that have none. The rows must have distinct names, and outlive the
  /// registry.
  explicit command_registry(std::vector<const command_info*> rows);
  command_registry(const command_registry&) = delete;
  command_registry& operator=(const command_registry&) = delete;

  /// Sorted by name, so subcommands directly follow their container.
  const std::vector<const command_info*>& commands() const { return commands_; }
  /// Empty unless the command at `index` is a container.
  std::span<const command_info* const> subcommands(std::size_t index) const;

  /// Write a subcommand as `CONFIG GET` or `config|get`.
  std::optional<std::size_t> find(std::string_view name) const;
  /// The command of a request. An unknown subcommand resolves to its container. Does not check the arity.
  std::optional<std::size_t> find(std::span<const std::string_view> args) const;

 private:
  static constexpr std::size_t free_slot = SIZE_MAX;

  /// The slot that holds the name, or else the free one where it belongs.
  std::size_t slot_of(std::string_view name) const;
  std::optional<std::size_t> find_top_level(std::string_view name) const;
  std::optional<std::size_t> find_subcommand(std::size_t container, std::string_view name) const;

  std::deque<command_info> added_containers_;
  std::vector<const command_info*> commands_;
  std::vector<std::size_t> subcommand_counts_; ///< parallel to `commands_`
  /// Indexes into `commands_`, as a hash table with linear probing. A request looks up its command several
  /// times, so this must be cheaper than `std::unordered_map`.
  std::vector<std::size_t> top_level_;
};

} // namespace troupe::store
