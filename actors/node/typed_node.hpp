#pragma once
// A `node` whose state machine is a struct. See docs/node.md.
//
//   troupe::typed_node<counter> node({.application = "counter",
//                                     .name = "a",
//                                     .initial_cluster = {{"a", "127.0.0.1:7101"}},
//                                     .data = "data/a"});
//   const std::expected<std::int64_t, troupe::failure> total = node.submit(get{}).get();

#include "troupe/actors/node/node.hpp"
#include "troupe/actors/node/typed_result.hpp"

#include <deque>

namespace troupe {

/// It has all functions of `node`, and types those that take a command or show the state.
template <class State>
class typed_node : public node {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);

 public:
  /// `make_state` is optional. It must create a `typed_machine<State>`. `version` is raised to the highest
  /// one that the types declare.
  /// @throws std::invalid_argument also if a name repeats in the types, or a declared change is impossible
  explicit typed_node(node_options options) : node(typed::with_program<State>(std::move(options))) {}

  /// Like `node::submit`. The outcome is `no_effect` too if the command needs a version that the cluster has
  /// not reached.
  /// @param on_result  gets a `result_of<State, Command>`, once, and optionally the `const reply&` with its
  /// MID
  ///   and its index. It may be move-only
  template <class Command, class Callback>
  requires(!std::is_same_v<Callback, freshness>) void submit(const Command& cmd, Callback on_result) {
    const auto sent = encode_command<State>(cmd);
    node::submit(sent, typed_callback<Command>(sent, std::move(on_result)));
  }
  /// The same for a read, which may be stale.
  template <class Command, class Callback>
  void submit(const Command& cmd, freshness wanted, Callback on_result) {
    const auto sent = encode_command<State>(cmd);
    typed::require_read<State, Command>();
    node::submit(sent, wanted, typed_callback<Command>(sent, std::move(on_result)));
  }
  /// The same two, with a future that never holds an exception.
  template <class Command>
  std::future<result_of<State, Command>> submit(const Command& cmd) {
    return future_of(cmd);
  }
  template <class Command>
  std::future<result_of<State, Command>> submit(const Command& cmd, freshness wanted) {
    return future_of(cmd, wanted);
  }

  /// Like `node::submit_stream`, for a range of writes of one type. It also ends at a command that needs a
  /// version which the cluster has not reached.
  /// @param on_result  like the callback of `submit`
  template <std::ranges::input_range Commands, class Callback>
  stream_result submit_stream(Commands&& commands, Callback on_result) {
    using command_type = std::ranges::range_value_t<Commands>;
    std::deque<command> sent;
    auto encoded = std::views::transform(std::ranges::ref_view(commands), [&sent](const command_type& cmd) {
      return sent.emplace_back(encode_command<State>(cmd));
    });
    const auto on_reply = [&](const reply& received) {
      typed::deliver<State, command_type>(on_result, sent.front(), received);
      sent.pop_front();
    };
    const auto has_reached = [this, reached = std::uint32_t{1}](std::uint32_t version) mutable {
      if (version > reached && wait_until_ready())
        reached = status().version;
      return version <= reached;
    };
    return run_stream(source_of(encoded), on_reply,
                      typed::make_command_check(typed::handler_of<State, command_type>(), has_reached));
  }
  template <std::ranges::input_range Commands>
  stream_result submit_stream(Commands&& commands) {
    return submit_stream(commands, [](const auto&) {});
  }

  /// Like `node::with_state`.
  /// @param function  gets a `const State&`, and optionally the `log_index` of its last entry
  template <class Function>
  std::future<reply> with_state(Function function, freshness wanted = freshness::linearizable) {
    return node::with_state(typed::on_typed_state<State>(std::move(function)), wanted);
  }

 private:
  template <class Command, class Callback>
  static auto typed_callback(const command& sent, Callback on_result) {
    return [sent, on_result = std::move(on_result)](const reply& received) mutable {
      typed::deliver<State, Command>(on_result, sent, received);
    };
  }

  template <class Command, class... Freshness>
  auto future_of(const Command& cmd, Freshness... wanted) {
    std::promise<result_of<State, Command>> promise;
    auto future = promise.get_future();
    submit(cmd, wanted..., [promise = std::move(promise)](result_of<State, Command> result) mutable {
      promise.set_value(std::move(result));
    });
    return future;
  }
};

/// Like the functions of these names for a `state_machine`.
template <class State>
typed_loaded_state<State> load_directory(const std::filesystem::path& data, std::string_view application) {
  return typed_loaded_state<State>(load_directory(data, application, make_typed_machine<State>));
}
template <class State>
typed_loaded_state<State> load_backup(const std::filesystem::path& file, std::string_view application) {
  return typed_loaded_state<State>(load_backup(file, application, make_typed_machine<State>));
}
template <class State>
void restore(const node_options& options, typed_loaded_state<State> state) {
  restore(typed::with_program<State>(options), loaded_state(std::move(state)));
}

} // namespace troupe
