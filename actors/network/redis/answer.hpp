#pragma once
// What clients read. Answers are written by store/reply.hpp, whatever a client speaks.

#include <string>

namespace troupe::redis {

enum class protocol : unsigned char { resp2 = 2, resp3 = 3 };

/// Appends an answer as clients of this protocol read it. One that can't be read becomes an error for the
/// client: it would take what follows for something else.
void translate(std::string&& answer, protocol p, std::string& out);

} // namespace troupe::redis
