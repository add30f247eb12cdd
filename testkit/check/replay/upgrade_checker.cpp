#include "testkit/check/replay/upgrade_checker.hpp"

#include "actors/state/running_command.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/bytes.hpp"
#include "protocol/typed/print.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace troupe::replay {

namespace {

/// The fields of a snapshot have no names, so the bytes before the first difference have to identify it.
std::string describe_first_difference(std::string_view earlier, std::string_view later) {
  constexpr std::size_t shown_bytes = 24;
  const auto offset = static_cast<std::size_t>(std::ranges::mismatch(earlier, later).in1 - earlier.begin());
  const auto before = std::min(offset, shown_bytes);
  const auto rest_of = [&](std::string_view bytes) {
    return offset == bytes.size() ? "nothing more" : quote_bytes(bytes.substr(offset), shown_bytes);
  };
  return fmt::format("at byte {}, after {}, the earlier program saves {}, but the later one {}", offset,
                     quote_bytes(earlier.substr(offset - before, before)), rest_of(earlier), rest_of(later));
}

std::string describe_typed_difference(std::string_view earlier, std::string_view later) {
  const auto document = [](std::string_view snapshot) {
    return snapshot.substr(snapshot.find(typed::document_mark));
  };
  return fmt::format("the earlier program saves {}, but the later one {}{}",
                     typed::describe_reply(document(earlier)), typed::describe_reply(document(later)),
                     typed::describe_hidden_difference(document(earlier), document(later)));
}

/// Returns what can follow the report of differing replies.
std::string unreadable_entry_of(const state_machine& state, std::string_view which) {
  const auto sentence = state.unreadable_entry();
  return sentence.empty() ? "" : fmt::format(" (the {} program says: {})", which, printable(sentence, 1'000));
}

} // namespace

state_machine_factory with_loaded_snapshot(state_machine_factory make_state, std::string snapshot) {
  return [make = std::move(make_state), bytes = std::move(snapshot)] {
    auto state = make();
    if (!state) // the caller reports that
      return state;
    const auto reader = state->make_snapshot_reader_with(make);
    if (const auto error = reader->read(bytes, true))
      throw std::invalid_argument(*error);
    state->load_snapshot(*reader);
    return state;
  };
}

compared_programs::compared_programs(const std::vector<program>& programs) {
  for (const auto& next : programs)
    instances_.push_back({next});
  start_programs_before({1});
}

std::string compared_programs::apply(const command& cmd, const apply_context& ctx) {
  start_programs_before(ctx.index);
  if (ctx.version != version_ && version_ != 0)
    compare_snapshots(); // the last ones that the earlier programs can have
  version_ = ctx.version;
  last_command_ = cmd;
  last_request_ = ctx.request;
  const actors::running_command running(cmd);
  std::optional<std::string> first;
  for (auto& next : instances_) {
    if (next.source.version < version_)
      next.state.reset();
    if (!next.state)
      continue;
    auto reply = next.state->apply(cmd, ctx);
    if (!first)
      first = std::move(reply);
    else if (reply != *first)
      report(next, fmt::format("{} returns {} in the earlier program, but {} in the later one{}{}{}",
                               typed::describe_command(cmd), typed::describe_reply(*first),
                               typed::describe_reply(reply), typed::describe_hidden_difference(*first, reply),
                               unreadable_entry_of(*earliest()->state, "earlier"),
                               unreadable_entry_of(*next.state, "later")));
  }
  if (instances_.size() > 1 && budget_.allows_after_write(cmd, state_bytes_))
    compare_snapshots();
  return std::move(first).value_or("");
}

void compared_programs::finish() {
  start_programs_before({UINT64_MAX});
  compare_snapshots();
}

compared_programs::instance* compared_programs::earliest() {
  const auto found = std::ranges::find_if(instances_, [](const auto& next) { return next.state != nullptr; });
  return found == instances_.end() ? nullptr : &*found;
}

void compared_programs::start_programs_before(log_index index) {
  for (auto& next : instances_) {
    if (next.source.start >= index || !std::exchange(next.is_waiting, false) ||
        next.source.version < version_)
      continue;
    if (next.source.start == log_index{}) {
      next.make_start_state = next.source.make_state;
      next.state = next.make_start_state();
    } else if (auto* const source = earliest()) {
      start_from_snapshot(next, *source);
    }
  }
}

void compared_programs::start_from_snapshot(instance& next, instance& source) try {
  auto make = with_loaded_snapshot(next.source.make_state, serialize(*source.state));
  next.state = make();
  next.make_start_state = std::move(make);
} catch (const std::invalid_argument& error) {
  report_unloadable(next, error.what());
}

void compared_programs::compare_snapshots() {
  const auto* const first = earliest();
  std::optional<std::string> expected;
  for (const auto& next : instances_) {
    if (!next.state || &next == first || difference_)
      continue;
    if (!expected)
      state_bytes_ = expected.emplace(serialize(*first->state)).size();
    const auto saved = serialize(*next.state);
    if (saved == *expected)
      continue;
    const bool is_typed = first->state->as_typed() && next.state->as_typed();
    if (is_typed)
      if (const auto error = next.state->make_snapshot_reader()->read(*expected, true))
        report_unloadable(next, *error);
    report(next,
           fmt::format("the snapshots {} differ: {}",
                       last_command_.empty() ? "of the initial state"
                                             : "after " + typed::describe_command(last_command_),
                       (is_typed ? describe_typed_difference : describe_first_difference)(*expected, saved)));
  }
}

void compared_programs::report_unloadable(const instance& later, std::string_view cause) {
  const auto details =
      fmt::format("the later program cannot load the snapshot of the earlier one: {}", cause);
  if (!earliest()->state->as_typed())
    report(later, details);
  else if (!difference_)
    difference_ = {
        fmt::format("a version guards each change: {}. Declare the change with TROUPE_CHANGES", details),
        last_request_};
}

void compared_programs::report(const instance& later, std::string_view details) {
  if (difference_)
    return;
  const auto earlier_version = earliest()->source.version;
  const auto advice =
      later.source.version == earlier_version
          ? fmt::format("Both have version {0}; give the new one version {1}, and change nothing until "
                        "context.version is {1}",
                        earlier_version, earlier_version + 1)
          : fmt::format("They have the versions {} and {}; change nothing until context.version is {}",
                        earlier_version, later.source.version,
                        std::max(earlier_version, later.source.version));
  difference_ = {fmt::format("a version guards each change: {}. {}", details, advice), last_request_};
}

} // namespace troupe::replay
