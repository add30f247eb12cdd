#include "testkit/diagnosis/recognition/name_hints.hpp"

#include <algorithm>
#include <cctype>

namespace troupe::diagnosis {

bool name_has(std::string_view name, std::initializer_list<std::string_view> parts) {
  std::string lower(name);
  for (auto& letter : lower)
    letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  return std::ranges::any_of(parts, [&](std::string_view part) { return lower.find(part) != lower.npos; });
}

std::string words_of(std::string_view name) {
  std::string words = "_";
  for (const char letter : name) {
    const auto byte = static_cast<unsigned char>(letter);
    if (std::isupper(byte) != 0 && std::islower(static_cast<unsigned char>(words.back())) != 0)
      words += '_';
    words += std::isalpha(byte) != 0 ? letter : '_';
  }
  return words + '_';
}

bool sounds_negative(std::string_view name) {
  return name_has(words_of(name), {"rej",    "deny",  "denie",    "refus",    "fail",  "declin", "unsucc",
                                   "disagr", "false", "mismatch", "conflict", "_err",  "novote", "notok",
                                   "_nack",  "_nak_", "_nay_",    "_no_",     "_not_", "_nok_",  "_bad_"});
}

bool sounds_like_pre_vote(std::string_view name) { return name_has(words_of(name), {"_pre_", "prevot"}); }

bool sounds_like_log(std::string_view name) {
  return !name_has(name, {"append"}) &&
         name_has(name, {"entr", "log", "prev", "last", "commit", "index", "idx"});
}

bool sounds_like_term(std::string_view name) { return name_has(name, {"term"}) && !sounds_like_log(name); }

bool is_client_type(std::string_view type) {
  return type == "get" || type == "put" || type == "read" || type == "write" || type == "cas" ||
         type == "read_ok";
}

bool is_envelope(std::string_view name) {
  return name == "leader" || name == "MID" || name == "msg_id" || name == "in_reply_to";
}

bool sounds_positive(std::string_view name) {
  return !sounds_negative(name) && !name_has(name, {"token"}) &&
         name_has(name, {"grant", "succ", "accept", "ok", "yes", "approv", "agree"});
}

bool announces_consent(std::string_view type) { return sounds_positive(type) && !type.ends_with("_ok"); }

} // namespace troupe::diagnosis
