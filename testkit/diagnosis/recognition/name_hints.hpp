#pragma once
// What the name of a message's type or field suggests. Private to this folder.

#include <initializer_list>
#include <string>
#include <string_view>

namespace troupe::diagnosis {

/// Whether the name contains one of the lower-case parts, in any case.
bool name_has(std::string_view name, std::initializer_list<std::string_view> parts);
/// `_no_vote_` for `noVote`, `no-vote` and `NO_VOTE`, apart from the case.
std::string words_of(std::string_view name);

/// Whether a type's or a field's name suggests consent, as `vote_granted` and `append_ok` do.
bool sounds_positive(std::string_view name);
/// Whether a type's name alone shows consent. In Maelstrom, the name of any reply may end in `_ok`.
bool announces_consent(std::string_view type);

bool sounds_negative(std::string_view name);
bool sounds_like_pre_vote(std::string_view name);
/// Whether it names entries or a position in the log, as `prev_term` does.
bool sounds_like_log(std::string_view name);
/// Whether it names the sender's term.
bool sounds_like_term(std::string_view name);
/// Whether it is the type of a client's request, or of the answer. A proxy passes those on.
bool is_client_type(std::string_view type);
/// Whether the course or Maelstrom prescribes the field.
bool is_envelope(std::string_view name);

} // namespace troupe::diagnosis
