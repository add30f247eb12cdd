#include "testkit/cluster/application/actor_trace.hpp"

#include "actors/node/caf_handle.hpp"
#include "actors/node/format.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"

#include <boost/core/demangle.hpp>

namespace troupe::testkit {

namespace {

constexpr std::string_view identifier_characters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

/// Returns `c` for `a::b<int>::c<long>(int) const`.
std::string_view last_identifier(std::string_view name) {
  if (name.ends_with(" const"))
    name.remove_suffix(6);
  for (int depth = 0; !name.empty() && (depth > 0 || !identifier_characters.contains(name.back()));
       name.remove_suffix(1))
    depth += std::string_view(")>]").contains(name.back()) - std::string_view("(<[").contains(name.back());
  return name.substr(name.find_last_not_of(identifier_characters) + 1);
}

/// The type of a behaviour lists those of its lambdas, which are named after the function around them.
std::string maker_of_behaviour(caf::scheduled_actor& actor) {
  if (actor.bhvr_stack().empty())
    return "";
  const auto& behaviour = *actor.bhvr_stack().back().as_behavior_impl();
  const auto type = boost::core::demangle(typeid(behaviour).name());
  const auto lambda = std::min(type.find("::{lambda"), type.find("::$_"));
  return lambda == std::string::npos ? "" : std::string(last_identifier(type.substr(0, lambda)));
}

printed_message print_value(caf::actor_system& system, const caf::mailbox_element& message, std::size_t at) {
  const auto& content = message.content();
  if (content.match_element<command>(at)) {
    const auto& cmd = content.get_as<command>(at);
    return {cmd.empty() ? "command" : std::string(cmd[0]), typed::describe_command(cmd)};
  }
  if (content.match_element<reply>(at))
    return {"reply", formatting::text_of(content.get_as<reply>(at)), content.get_as<reply>(at).mid};
  if (content.match_element<node_status>(at))
    return {"node_status", formatting::text_of(content.get_as<node_status>(at))};
  if (content.match_element<freshness>(at))
    return {"freshness", formatting::text_of(content.get_as<freshness>(at))};
  if (content.match_element<caf::error>(at))
    return {"error", caf_hooks::print_error(system, content.get_as<caf::error>(at))};
  if (content.match_element<caf::actor>(at))
    return {"actor", content.get_as<caf::actor>(at)
                         ? fmt::format("actor#{}", content.get_as<caf::actor>(at).id())
                         : "null"};
  if (content.match_element<caf::timeout_msg>(at))
    return {"timeout", "timeout"};
  auto [type, text] = caf_hooks::print_part(message, at);
  if (type.empty()) { // CAF prints an atom by its name, and a struct as `name(fields)`
    const bool is_atom = text.starts_with('\'') || text.starts_with("caf::");
    return {is_atom ? std::string(last_identifier(text)) : "value", std::move(text)};
  }
  const std::string name(last_identifier(type));
  return {name, text == "<unprintable>" || text.empty() ? name : text};
}

} // namespace

std::string name_of(caf::scheduled_actor& actor) {
  const std::string_view declared = actor.name();
  if (declared != "scheduled_actor" && declared != "user.scheduled-actor")
    return printable(declared);
  const auto type = boost::core::demangle(typeid(actor).name());
  if (!type.starts_with("caf::"))
    return std::string(last_identifier(type));
  if (auto maker = maker_of_behaviour(actor); !maker.empty() && maker != "make_behavior")
    return maker;
  if (type.starts_with("caf::stateful_actor<"))
    return std::string(last_identifier(std::string_view(type).substr(0, type.find(", caf::")).substr(20)));
  return "actor";
}

printed_message print_message(caf::actor_system& system, const caf::mailbox_element& message) {
  if (message.content().empty())
    return {"void", "()"};
  auto printed = print_value(system, message, 0);
  for (std::size_t at = 1; at < message.content().size(); ++at)
    printed.text += ", " + print_value(system, message, at).text;
  printed.text = printable(printed.text, typed::max_printed_bytes - 8);
  return printed;
}

void write_record(trace::recorder& recorder, const actor_record& record) {
  std::string line;
  trace::json_writer writer(line);
  const auto number = [&](std::string_view name, std::uint64_t value) {
    writer.key(name);
    writer.number(value);
  };
  const auto text = [&](std::string_view name, std::string_view value) {
    if (value.empty())
      return;
    writer.key(name);
    trace::write_sentence(writer, value);
  };
  writer.start_object();
  text("event", "actor");
  number("id", record.id);
  if (record.cause != 0)
    number("cause", record.cause);
  number("lamport", record.lamport);
  number("sent", static_cast<std::uint64_t>(record.sent.since_start.count()));
  number("at", static_cast<std::uint64_t>(record.at.since_start.count()));
  text("kind", record.kind);
  text("replica", record.replica);
  text("to", record.to);
  text("from_replica", record.from_replica);
  text("from", record.from);
  text("type", record.message.type);
  text("MID", record.message.mid);
  text("text", record.message.text);
  writer.end_object();
  line += '\n';
  trace::packer packed;
  packed.raw(trace::record_header{trace::record_kind::line,
                                  static_cast<std::uint32_t>(sizeof(trace::record_header) + line.size())});
  packed.append(line);
  recorder.write(packed.bytes());
}

} // namespace troupe::testkit
