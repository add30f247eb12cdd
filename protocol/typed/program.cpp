#include "protocol/typed/program.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/codec.hpp"
#include "protocol/typed/print.hpp"

#include <algorithm>
#include <stdexcept>

namespace troupe::typed {

handler::handler(const handler_type& described)
    : handler_type(described), commands_(std::make_unique<codec>(*command, std::string(name()), true)),
      replies_(std::make_unique<codec>(*reply, "the reply to " + std::string(name()))) {
  commands_->load_absent_values();
  replies_->load_absent_values();
  replies_->check_layouts_differ();
}
handler::~handler() = default;
handler::handler(handler&&) noexcept = default;

command handler::encode(const void* value) const try {
  const auto version = commands_->version_for(value, command->since, new_fields::kept);
  return wrap(commands_->encode(value, version), version);
} catch (const unreadable&) {
  return {name(), unwritable};
}

command handler::wrap(std::string_view document, std::uint32_t version) const {
  const auto& absent = commands_->absent_values(version);
  return absent.empty() ? troupe::command{name(), document} : troupe::command{name(), document, absent};
}

std::uint32_t handler::decode(const troupe::command& cmd, void* value) const {
  if (cmd.size() != 2 && cmd.size() != 3)
    throw unreadable("it is no typed command");
  const auto version = commands_->decode(cmd[1], value);
  if (cmd.size() == 3)
    commands_->check_absent_values(cmd[2], version);
  return std::max(version, command->since);
}

std::uint32_t handler::check(const troupe::command& cmd) const {
  struct checker final : invocation {
    checker(const handler& self, const troupe::command& checked) : owner(&self), cmd(&checked) {}
    bool begin(void* value) override {
      version = owner->decode(*cmd, value);
      return false;
    }
    void finish(const void*) override {}
    const handler* owner;
    const troupe::command* cmd;
    std::uint32_t version = 0;
  } call(*this, cmd);
  run(nullptr, call);
  return call.version;
}

std::string show(const type& described, const void* value) {
  const codec latest(described, "");
  try {
    return print(latest.encode(value, latest.last_version()), SIZE_MAX).value_or("(nested too deeply)");
  } catch (const unreadable& error) {
    return std::string("(") + error.what() + ')';
  }
}

program::program(const type& state, const std::vector<handler_type>& handlers)
    : state_(std::make_unique<codec>(state, std::string(state.name))), version_(state_->last_version()) {
  state_->load_absent_values();
  for (const auto& described : handlers) {
    if (find({described.command->name}))
      throw std::invalid_argument("two commands have the name " + quote(described.command->name));
    const auto& added = handlers_.emplace_back(described);
    version_ = std::max(
        {version_, added.command->since, added.commands().last_version(), added.replies().last_version()});
  }
}
program::~program() = default;

const handler* program::find(const command& cmd) const {
  const auto found = cmd.empty() ? handlers_.end() : std::ranges::find(handlers_, cmd[0], &handler::name);
  return found == handlers_.end() ? nullptr : &*found;
}

} // namespace troupe::typed
