#include "protocol/typed/basic_machine.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/codec.hpp"
#include "protocol/whole_snapshot.hpp"

#include <fmt/format.h>

namespace troupe::typed {

class basic_machine::call final : public invocation {
 public:
  call(basic_machine& machine, const handler& chosen, const command& cmd)
      : machine_(&machine), handler_(&chosen), cmd_(&cmd) {}

  bool begin(void* value) override {
    try {
      version_ = handler_->decode(*cmd_, value);
    } catch (const unreadable& error) {
      note_refusal(machine_->last_unreadable_, error.what());
      return false;
    }
    if (write && version_ > write->version) {
      note_refusal(machine_->last_too_new_, fmt::format("{} needs version {}, but the entry has version {}",
                                                        quote(handler_->name()), version_, write->version));
      return false;
    }
    if (write)
      machine_->has_touched_later_fields_ = true;
    else if (version_ > machine_->version_) // only such a read knows of those fields
      machine_->reset_later_fields();
    return true;
  }

  void finish(const void* value) override {
    const auto& replies = handler_->replies();
    const auto version = write ? write->version : std::max(version_, machine_->version_);
    try {
      reply = replies.encode(value, replies.version_for(value, version, new_fields::dropped));
    } catch (const unreadable&) { // no refusal, because the command has had its effect
      reply = unwritable;
    }
  }

  void note_refusal(std::string& note, std::string_view cause) const {
    if (write)
      note = fmt::format("The entry at index {} was refused: {}.", write->index.value, cause);
  }

  std::string reply{refusal};

 private:
  basic_machine* machine_;
  const handler* handler_;
  const command* cmd_;
  std::uint32_t version_ = 1; ///< that the command needs
};

class basic_machine::reader final : public whole_snapshot_reader {
 public:
  explicit reader(std::unique_ptr<basic_machine> empty) : machine(std::move(empty)) {}
  std::unique_ptr<basic_machine> machine;

 private:
  std::optional<std::string> load(std::string_view snapshot) override {
    try {
      machine->load(snapshot);
      return std::nullopt;
    } catch (const unreadable& error) {
      return error.what();
    }
  }
};

bool basic_machine::is_read(const command& cmd) const {
  const auto* const found = program_->find(cmd);
  return found && found->is_read;
}

std::string basic_machine::apply(const command& cmd, const apply_context& context) {
  upgrade_to(context.version);
  return execute(cmd, &context, context.time);
}

std::string basic_machine::read(const command& cmd, wall_time now) { return execute(cmd, nullptr, now); }

std::string basic_machine::execute(const command& cmd, const apply_context* write, wall_time now) {
  // A node that does not know a read takes it for a write, and refuses it. So must all others.
  const auto* const found = program_->find(cmd);
  if (!found || found->is_read == (write != nullptr)) {
    if (write)
      last_unreadable_ = fmt::format("The entry at index {} was refused: this program has no write named {}.",
                                     write->index.value, quote(cmd.empty() ? "" : cmd[0]));
    return std::string(refusal);
  }
  call current(*this, *found, cmd);
  current.write = write;
  current.read = {now, version_};
  found->run(erased_state(), current);
  return std::move(current.reply);
}

std::string basic_machine::unreadable_entry() const {
  return last_unreadable_.empty() ? last_too_new_ : last_unreadable_;
}

void basic_machine::upgrade_to(std::uint32_t version) {
  if (version <= version_)
    return;
  const auto& state = program_->state();
  for (const auto step : state.arrangement().versions())
    if (step > version_ && step <= version) {
      reset_fields(state.arrangement(), erased_state(), step - 1, step);
      on_upgrade(step);
      reset_fields(state.arrangement(), erased_state(), step, step);
      has_touched_later_fields_ = true;
    }
  version_ = version;
}

void basic_machine::reset_later_fields() {
  if (std::exchange(has_touched_later_fields_, false) && version_ != never)
    reset_fields(program_->state().arrangement(), erased_state(), version_, version_ + 1);
}

std::unique_ptr<snapshot_writer> basic_machine::take_snapshot() try {
  const auto& state = program_->state();
  if (const auto* const newer = newest_part(state.root(), erased_state(), version_, new_fields::dropped))
    throw std::logic_error(
        fmt::format("the state holds {}, which exists since version {}, but its last write has "
                    "version {}. Let apply check context.version",
                    quote(newer->name), newer->since, version_));
  byte_writer out;
  out.number(version_);
  state.encode(erased_state(), version_, out);
  return std::make_unique<whole_snapshot_writer>(std::move(out).finish_in_blocks());
} catch (const unreadable& error) {
  throw std::logic_error(std::string("a snapshot of the state could not be loaded: ") + error.what());
}

void basic_machine::load(std::string_view snapshot) {
  constexpr std::size_t max_version_bytes = 5;
  if (!snapshot.substr(0, max_version_bytes + document_mark.size()).contains(document_mark))
    throw unreadable("the snapshot was not written by a typed state machine");
  byte_reader in(snapshot);
  version_ = static_cast<std::uint32_t>(in.number(UINT32_MAX));
  if (version_ == 0)
    byte_reader::fail("its version is 0");
  program_->state().decode(in.rest(), erased_state(), version_);
}

std::unique_ptr<raft::snapshot_reader> basic_machine::make_snapshot_reader() const {
  return std::make_unique<reader>(make_empty());
}

void basic_machine::load_snapshot(raft::snapshot_reader& parsed) {
  auto& loaded = *dynamic_cast<reader&>(parsed).machine;
  take_state(loaded.erased_state());
  version_ = loaded.version_;
}

const basic_machine* basic_machine::running(const state_machine& machine, const program& wanted) {
  const auto* const typed = machine.as_typed();
  return typed && typed->program_ == &wanted ? typed : nullptr;
}

} // namespace troupe::typed
