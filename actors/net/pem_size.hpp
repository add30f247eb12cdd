#pragma once
// The limit for a file of certificates or keys, which OpenSSL would read at any size.

#include <fmt/format.h>

#include <cstddef>
#include <filesystem>
#include <string>

namespace troupe::net {

inline constexpr std::size_t max_pem_bytes = 16 << 20;

/// Throws `Error` if the path names a regular file that exceeds the limit.
template <class Error>
void check_pem_size(const std::string& path) {
  std::error_code error; // opening the file reports it
  if (std::filesystem::file_size(path, error) > max_pem_bytes && !error)
    throw Error(fmt::format("{}: exceeds {} MiB, the limit for a PEM file", path, max_pem_bytes >> 20U));
}

} // namespace troupe::net
