#pragma once
// UTF-8 validation of external input.

#include <string_view>

namespace troupe {

/// True for well-formed UTF-8: no overlong encodings, surrogates or code points above U+10FFFF.
bool is_utf8(std::string_view text);

} // namespace troupe
