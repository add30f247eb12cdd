// Runs one node of the bank, and executes the commands that it reads from standard input:
//
//   bank_node NAME DIRECTORY a=127.0.0.1:7101,b=127.0.0.1:7102,c=127.0.0.1:7103 [CERTIFICATES]
//
// If the variable BANK_RESTORE names a backup, or the directory of an old node, it first restores that.
// BANK_PROGRAM selects the bank: v1, which is the default, v2, or mistake.

#include "bank_v2.hpp"

#include <troupe/node.hpp>

#include <fstream>
#include <iostream>
#include <iterator>
#include <sstream>

/// Parses NAME=HOST:PORT,... It must not skip an item, because a shorter list founds another cluster. The
/// node checks the names and the addresses.
std::map<std::string, std::string> parse_members(const std::string& list) {
  std::map<std::string, std::string> members;
  std::istringstream in(list + ',');
  for (std::string item; std::getline(in, item, ',');) {
    const auto equals = item.find('=');
    if (equals == std::string::npos)
      throw std::invalid_argument("the member \"" + item + "\" is not NAME=HOST:PORT");
    if (!members.emplace(item.substr(0, equals), item.substr(equals + 1)).second)
      throw std::invalid_argument("the member " + item.substr(0, equals) + " is listed twice");
  }
  return members;
}

std::string list_members(const troupe::node& node) {
  std::string text;
  for (const auto& [name, member] : node.status().members)
    text += (text.empty() ? "" : ", ") + name + " (" + std::string(to_string(member.role)) + ")";
  return text;
}

std::string describe_progress(const troupe::node& node) {
  const auto status = node.status();
  auto text = "term " + std::to_string(status.term) + ", committed " + std::to_string(status.commit_index);
  for (const auto& [name, member] : status.members)
    text +=
        "; " + name +
        (member.is_reachable ? " has applied " + std::to_string(member.applied_index) : " is unreachable");
  return text;
}

std::string describe_versions(const troupe::node& node) {
  const auto status = node.status();
  auto text = "the cluster has version " + std::to_string(status.version);
  for (const auto& [name, member] : status.members)
    text += "; " + name + " runs " + std::to_string(member.version);
  return text;
}

std::string describe_status(const troupe::node& node) {
  const auto status = node.status();
  if (status.phase == troupe::node_phase::stopped)
    return "stopped: " + status.problem;
  return status.problem.empty() ? "ready, and the leader is " + status.leader : status.problem;
}

std::string save_trace(troupe::node& node, const std::string& file) try {
  node.save_trace(file);
  return "saved " + file;
} catch (const std::runtime_error& error) {
  return error.what();
}

std::string save_metrics(const troupe::node& node, const std::string& file) {
  std::ofstream out(file);
  out << troupe::to_prometheus(node.metrics()) << std::flush;
  return (out ? "saved " : "cannot write ") + file;
}

std::string describe(const troupe::reply& result) {
  return result.outcome == troupe::outcome::ok ? result.value
                                               : std::string(to_string(result.outcome)) + ": " + result.value;
}

std::string compare_states(troupe::node& node) {
  const auto result = node.compare_states().get();
  std::string text = result.all_agree() ? "all members agree" : result.problem;
  for (const auto& name : result.differing)
    text += (text.empty() ? "" : ", ") + name + " differs";
  for (const auto& name : result.unanswered)
    text += (text.empty() ? "" : ", ") + name + " has not answered";
  return text;
}

std::string execute(troupe::node& node, const std::string& line) {
  std::istringstream in(line);
  const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
  const auto verb = words.empty() ? "" : words[0], argument = words.size() > 1 ? words[1] : "";
  if (words.size() > 2 &&
      (verb == "remove" || verb == "transfer" || verb == "backup" || verb == "trace" || verb == "metrics"))
    return verb + " takes one argument, without spaces";
  if (verb == "members")
    return list_members(node);
  if (verb == "progress")
    return describe_progress(node);
  if (verb == "metrics")
    return save_metrics(node, argument);
  if (verb == "versions")
    return describe_versions(node);
  if (verb == "compare")
    return compare_states(node);
  if (verb == "remove")
    return describe(node.remove_member(argument).get());
  if (verb == "transfer")
    return describe(node.transfer_leadership(argument).get());
  if (verb == "backup")
    return describe(node.backup(argument).get());
  if (verb == "snapshot")
    return describe(node.snapshot().get());
  if (verb == "trace")
    return save_trace(node, argument);
  if (verb == "status")
    return describe_status(node);
  return describe(
      node.submit(troupe::command(std::vector<std::string_view>(words.begin(), words.end()))).get());
}

void restore(const troupe::node_options& options, const std::filesystem::path& source) {
  troupe::restore(options, std::filesystem::is_directory(source)
                               ? troupe::load_directory(source, options.application, options.make_state)
                               : troupe::load_backup(source, options.application, options.make_state));
}

/// A real upgrade replaces the whole program. This one contains all versions, so that one file can show them.
void select_program(troupe::node_options& options, const std::string& program) {
  if (program == "v2" || program == "mistake") {
    options.make_state = [since = program == "v2" ? 2U : 1U] { return std::make_unique<bank_v2>(since); };
    options.version = 2;
  } else if (program != "v1") {
    throw std::invalid_argument("BANK_PROGRAM is not v1, v2 or mistake");
  }
}

int main(int argc, char** argv) try {
  if (argc != 4 && argc != 5)
    throw std::invalid_argument("usage: bank_node NAME DIRECTORY NAME=HOST:PORT,... [CERTIFICATES]");
  troupe::node_options options{
      .application = "bank",
      .make_state = [] { return std::make_unique<bank>(); },
      .name = argv[1],
      .initial_cluster = parse_members(argv[3]),
      .data = argv[2],
      .peer_certs = argc == 5 ? argv[4] : "",
      .trace_buffer_bytes = 16 << 20,
      .on_log = [](std::string_view line) { std::cerr << std::string(line) + '\n'; }};
  if (const char* const program = std::getenv("BANK_PROGRAM"))
    select_program(options, program);
  if (const char* const source = std::getenv("BANK_RESTORE"))
    restore(options, source);
  troupe::node node(options);
  for (std::string line; std::getline(std::cin, line);)
    std::cout << execute(node, line) << '\n' << std::flush;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
