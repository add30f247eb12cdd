#pragma once
// All that Troupe knows about a typed state machine, without its C++ types: its state, commands and replies.

#include "troupe/protocol/command.hpp"
#include "troupe/protocol/state_machine.hpp"
#include "troupe/protocol/typed/type.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

/// The optional second argument of a typed `read`.
struct read_context {
  wall_time time; ///< as for `state_machine::read`
  /// The `apply_context::version` of the last write. Changes of later versions have not begun.
  std::uint32_t version = 1;
};

namespace typed {

class codec;

/// One execution of a command.
class invocation {
 public:
  /// Decodes the command into this object. Returns whether to execute it.
  virtual bool begin(void* command) = 0;
  virtual void finish(const void* reply) = 0;

  const apply_context* write = nullptr; ///< null for a read
  read_context read{};

 protected:
  ~invocation() = default;
};

/// A command's type, and the function that executes it.
struct handler_type {
  const type* command;
  const type* reply;
  bool is_read;
  void (*run)(void* state, invocation& call);
};

/// The reply to every command that a program refuses: a document with an empty schema. It is the same for all
/// causes, because an old and a new program refuse one command for different reasons, and must agree.
inline constexpr std::string_view refusal{"\xF7T\x01\x00", 4};

/// Encodes one kind of command, and decodes its replies.
class handler : public handler_type {
 public:
  explicit handler(const handler_type& described);
  ~handler();
  handler(handler&&) noexcept;

  std::string_view name() const { return command->name; }
  const codec& commands() const { return *commands_; }
  const codec& replies() const { return *replies_; }

  /// Encodes a command for the lowest version that can hold it.
  troupe::command encode(const void* value) const;
  /// Makes a command out of a document of this version.
  troupe::command wrap(std::string_view document, std::uint32_t version) const;
  /// Returns the version that the command needs.
  /// @throws unreadable
  std::uint32_t decode(const troupe::command& cmd, void* value) const;
  /// The same, without keeping the value.
  std::uint32_t check(const troupe::command& cmd) const;

 private:
  std::unique_ptr<const codec> commands_, replies_;
};

/// Returns a value as one printable line. Its codec is built at each call.
std::string show(const type& described, const void* value);

class program {
 public:
  /// @throws std::invalid_argument if a type cannot be stored, or two commands have one name
  program(const type& state, const std::vector<handler_type>& handlers);
  ~program();

  const codec& state() const { return *state_; }
  const std::vector<handler>& handlers() const { return handlers_; }
  /// Returns null for an unknown command.
  const handler* find(const command& cmd) const;
  /// The highest version that any of its types declares.
  std::uint32_t version() const { return version_; }

 private:
  std::unique_ptr<const codec> state_;
  std::vector<handler> handlers_;
  std::uint32_t version_;
};

} // namespace typed
} // namespace troupe
