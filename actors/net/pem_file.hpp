#pragma once
// Reads a file of certificates or keys, which OpenSSL would read at any size.

#include <fmt/format.h>

#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <expected>
#include <memory>
#include <string>
#include <system_error>

namespace troupe::net {

inline constexpr std::size_t max_pem_bytes = 16 << 20;

/// Reads a file or a pipe, but stops soon after `max_pem_bytes`. The error does not name the path.
inline std::expected<std::string, std::string> read_up_to_pem_limit(const std::string& path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
  std::string contents;
  for (char chunk[4'096]; file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0 &&
                          contents.size() <= max_pem_bytes;)
    contents.append(chunk, std::fread(chunk, 1, sizeof chunk, file.get()));
  if (!file || std::ferror(file.get()) != 0)
    return std::unexpected(std::generic_category().message(errno));
  return contents;
}

/// Throws `Error` if the file or pipe is unreadable, or exceeds the limit.
template <class Error>
std::string read_pem_file(const std::string& path) {
  auto contents = read_up_to_pem_limit(path);
  if (!contents)
    throw Error(fmt::format("{}: {}", path, contents.error()));
  if (contents->size() > max_pem_bytes)
    throw Error(fmt::format("{}: exceeds {} MiB, the limit for a PEM file", path, max_pem_bytes >> 20U));
  return std::move(*contents);
}

} // namespace troupe::net
