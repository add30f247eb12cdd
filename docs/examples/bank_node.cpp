// Runs one node of the bank, and executes the commands that it reads from standard input:
//
//   bank_node NAME DIRECTORY a=127.0.0.1:7101,b=127.0.0.1:7102,c=127.0.0.1:7103 [CERTIFICATES]

#include "bank.hpp"

#include <actors/node/node.hpp>

#include <iostream>
#include <iterator>
#include <sstream>

/// Parses NAME=HOST:PORT,...
std::map<std::string, std::string> parse_members(const std::string& list) {
  std::map<std::string, std::string> members;
  std::istringstream in(list);
  for (std::string name, address; std::getline(in, name, '=') && std::getline(in, address, ',');)
    members[name] = address;
  return members;
}

std::string list_members(const troupe::node& node) {
  std::string text;
  for (const auto& [name, member] : node.status().members)
    text += (text.empty() ? "" : ", ") + name + " (" + std::string(to_string(member.role)) + ")";
  return text;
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
  if (line == "members")
    return list_members(node);
  if (line == "compare")
    return compare_states(node);
  if (line.starts_with("remove "))
    return node.remove_member(line.substr(line.find(' ') + 1)).get().value;
  if (line == "status") {
    const auto status = node.status();
    return status.problem.empty() ? "ready, and the leader is " + status.leader : status.problem;
  }
  std::istringstream in(line);
  const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
  const auto result =
      node.submit(troupe::command(std::vector<std::string_view>(words.begin(), words.end()))).get();
  return result.outcome == troupe::outcome::ok ? result.value
                                               : std::string(to_string(result.outcome)) + ": " + result.value;
}

int main(int argc, char** argv) try {
  if (argc != 4 && argc != 5)
    throw std::invalid_argument("usage: bank_node NAME DIRECTORY NAME=HOST:PORT,... [CERTIFICATES]");
  troupe::node node({.application = "bank",
                     .make_state = [] { return std::make_unique<bank>(); },
                     .name = argv[1],
                     .initial_cluster = parse_members(argv[3]),
                     .data = argv[2],
                     .peer_certs = argc == 5 ? argv[4] : "",
                     .on_log = [](std::string_view line) { std::cerr << std::string(line) + '\n'; }});
  for (std::string line; std::getline(std::cin, line);)
    std::cout << execute(node, line) << '\n' << std::flush;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
