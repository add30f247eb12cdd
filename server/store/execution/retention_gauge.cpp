#include "server/store/execution/retention_gauge.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/databases/keyspace_view.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

/// What an operation has allocated for its caller.
std::size_t output_bytes(const result& outcome) {
  const auto text_bytes = [](const std::string& text) {
    return text.capacity() > std::string().capacity() ? allocation_size(text.capacity() + 1) : 0;
  };
  const overloaded event_bytes{
      [&](const key_ready& ready) { return text_bytes(ready.key); },
      [&](const key_modified& modified) { return text_bytes(modified.key); },
      [&](const notification& sent) { return text_bytes(sent.key) + text_bytes(sent.name); },
      [&](const publication& sent) { return text_bytes(sent.channel) + text_bytes(sent.message); },
      [](const command_executed& executed) { return allocation_size(executed.command.total_bytes()); },
      [](const auto&) { return std::size_t{0}; },
  };
  auto sum = text_bytes(outcome.reply) + allocation_size(outcome.events.capacity() * sizeof(event));
  for (const auto& next : outcome.events)
    sum += std::visit(event_bytes, next);
  if (const auto* const watched = std::get_if<cluster::outcomes::key_versions>(&outcome.outcome))
    sum += allocation_size(watched->versions.capacity() * sizeof(std::uint64_t));
  if (const auto* const executed = std::get_if<cluster::outcomes::transaction_executed>(&outcome.outcome)) {
    constexpr std::size_t map_node_bytes = 80;
    sum += executed->failures.size() * map_node_bytes;
  }
  return sum;
}

/// Each argument can copy a node of a tree, or, like a quarter of an operation of BITFIELD, a page.
constexpr std::uint64_t copied_bytes_per_argument = 4 << 10;

/// The bytes that a command can copy if its key is a string whose pages are shared.
std::uint64_t max_page_copies(const database& db, arg_span args) {
  const auto stored = args.size() > 1 ? db.find(args[1]) : std::nullopt;
  const auto text = stored ? stored->value.as<byte_string>() : std::nullopt;
  return std::min<std::uint64_t>(args.size() * copied_bytes_per_argument, text ? text->size() : 0);
}

void drop_views_now(db_context& shared) {
  for (auto* const view : shared.views)
    if (!view->is_dropped()) {
      view->drop();
      shared.lazy_free.drain(SIZE_MAX);
    }
}

} // namespace

retention_gauge::retention_gauge(keyspace_state& state, const reply& out)
    : state_(state), out_(out), is_needed_(!state.shared.views.empty() || state.shared.undo.is_active()),
      before_(is_needed_ ? unexplained_bytes() : 0) {
  state.retention = this;
}

void retention_gauge::free_deleted_data(const database& db, arg_span args) {
  constexpr std::int64_t tolerated_bytes = 256 << 10;
  constexpr std::size_t elements_per_step = 64;
  // A deleted copy of a string shares its pages until it is freed.
  const auto max_bytes = tolerated_bytes - static_cast<std::int64_t>(max_page_copies(db, args));
  // Without a gauge, as when troupe-admin replays a log, only freeing everything is safe.
  const bool has_gauge = heap_before_ != 0 || heap_growth() != 0;
  for (auto& queue = state_.shared.lazy_free; !queue.empty() && (!has_gauge || heap_growth() > max_bytes);)
    queue.drain(elements_per_step);
}

void retention_gauge::before_write(const database& db, arg_span args) {
  const auto page_copies = max_page_copies(db, args);
  const auto retained = unexplained_bytes() - before_ - static_cast<std::int64_t>(out_.bytes().capacity());
  if (state_.shared.undo.is_active()) {
    // A trial copies whole what a view shares, but otherwise keeps only patches; see undo_log.hpp. Background
    // work is optional, so it must not be the reason why the meter refuses a write.
    if (std::cmp_greater(retained + static_cast<std::int64_t>(page_copies),
                         state_.limits.memory_bytes / 4 * 3))
      drop_views_now(state_.shared);
    return;
  }
  charge_views(retained);
  // A command with very many arguments has had a trial, which copied the same nodes within its limit.
  const auto node_copies = std::min(args.size() * copied_bytes_per_argument, state_.limits.memory_bytes);
  keyspace_view::make_room(state_.shared, std::max(node_copies, page_copies));
}

std::size_t retention_gauge::finish(const result& outcome) {
  if (!is_needed_)
    return 0;
  const auto bytes = unexplained_bytes() - before_ - static_cast<std::int64_t>(output_bytes(outcome));
  if (!state_.shared.undo.is_active()) { // otherwise the copies are the savepoint's, and end with it
    charge_views(bytes);
    keyspace_view::make_room(state_.shared, 0);
  }
  return static_cast<std::size_t>(std::max<std::int64_t>(bytes, 0));
}

std::int64_t retention_gauge::unexplained_bytes() const {
  const auto data_bytes =
      state_.allocated_bytes() + state_.scripts.used_bytes() + state_.libraries.used_bytes();
  return state_.shared.gauges.heap_bytes() - static_cast<std::int64_t>(data_bytes);
}

void retention_gauge::charge_views(std::int64_t total) {
  const auto bytes = total - std::exchange(charged_, total);
  for (auto* const view : state_.shared.views)
    view->add_retained(bytes);
}

} // namespace troupe::store
