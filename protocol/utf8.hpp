#pragma once
// UTF-8 validation of external input.

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe {

/// True for well-formed UTF-8: no overlong encodings, surrogates or code points above U+10FFFF.
bool is_utf8(std::string_view text);

/// The last character boundary at or before `offset`, which is at most the size of `text`.
std::size_t utf8_boundary(std::string_view text, std::size_t offset);

/// Returns valid UTF-8 unchanged. In other text, all non-ASCII bytes become question marks.
std::string to_utf8(std::string_view text);

} // namespace troupe
