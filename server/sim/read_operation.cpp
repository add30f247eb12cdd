#include "server/sim/read_operation.hpp"

#include <charconv>

namespace troupe::trace {

namespace {

template <class T>
void read_field(const value& node, T& out);

template <class... T>
bool read_field(const value& object, std::variant<T...>& out) {
  const auto& type = object["type"].text;
  return ((type == T::type_name && (read_field(object, out.template emplace<T>()), true)) || ...);
}

template <class T>
void read_field(const value& node, std::optional<T>& out) {
  if (node.is_string || !node.members.empty() ||
      (!node.text.empty() && node.text != "null")) // otherwise null or absent
    read_field(node, out.emplace());
}

template <class T>
void read_field(const value& node, T& out) {
  if constexpr (std::is_same_v<T, bool>) {
    out = node.text == "true";
  } else if constexpr (std::is_integral_v<T>) {
    std::from_chars(node.text.data(), node.text.data() + node.text.size(), out);
  } else if constexpr (std::is_same_v<T, log_index> || std::is_same_v<T, term_number>) {
    read_field(node, out.value);
  } else if constexpr (std::is_same_v<T, wall_time>) {
    read_field(node, out.ms);
  } else if constexpr (std::is_same_v<T, std::string>) {
    out = node.text;
  } else if constexpr (std::is_same_v<T, command>) {
    out = read_command(node);
  } else if constexpr (std::is_same_v<T, replica_id>) {
    out = parse_replica_id(node.text).value_or(no_replica);
  } else if constexpr (std::is_same_v<T, cluster::blocking_phase>) {
    for (const auto phase : {T::probe, T::first_attempt, T::retry})
      if (node.text == to_string(phase))
        out = phase;
  } else if constexpr (std::is_same_v<T, cluster::denial_reason>) {
    for (const auto reason : {T::key, T::channel, T::auth})
      if (node.text == to_string(reason))
        out = reason;
  } else if constexpr (std::is_same_v<T, cluster::denial_context>) {
    for (const auto context : {T::multi, T::lua})
      if (node.text == to_string(context))
        out = context;
  } else if constexpr (std::is_same_v<T, cluster::command_report>) {
    for (const auto report : {T::reads, T::all})
      if (node.text == to_string(report))
        out = report;
  } else if constexpr (std::is_same_v<T, cluster::reply_status>) {
    for (const auto status : {T::failed, T::transaction_aborted})
      if (node.text == to_string(status))
        out = status;
  } else if constexpr (has_fields<T>) {
    for_each_field(out, [&](std::string_view name, auto& member) { read_field(node[name], member); });
  } else {
    for (const auto& item : node.items)
      read_field(item, out.emplace_back());
  }
}

} // namespace

std::optional<cluster::operation> read_operation(const value& object) {
  cluster::operation op;
  return read_field(object, op) ? std::optional(std::move(op)) : std::nullopt;
}

} // namespace troupe::trace
