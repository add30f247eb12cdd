#pragma once
// The client's side of a request. `store::next_reply` and `store::next_token` parse the reply.

#include <string>

namespace troupe::resp {

/// Appends a command as an array of bulk strings.
/// @param args  a range of strings or string views
void append_command(std::string& out, const auto& args) {
  out.append("*").append(std::to_string(args.size())).append("\r\n");
  for (const auto& arg : args)
    out.append("$").append(std::to_string(arg.size())).append("\r\n").append(arg).append("\r\n");
}

std::string encode_command(const auto& args) {
  std::string out;
  append_command(out, args);
  return out;
}

} // namespace troupe::resp
