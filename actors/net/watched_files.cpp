#include "actors/net/watched_files.hpp"

#include "actors/net/pem_file.hpp"

#include <fmt/format.h>
#include <openssl/err.h>

#include <algorithm>
#include <filesystem>
#include <utility>

namespace troupe::net {

namespace {

/// Returns the contents of a file, or why it has none. Stops past the largest limit of a watched file, which
/// its loader then reports.
std::expected<std::string, std::string> read_watched(const std::string& path) {
  if (watched_files::is_stream(path))
    return std::unexpected("not a regular file");
  auto contents = read_up_to_pem_limit(path);
  if (contents && contents->empty())
    return std::unexpected("the file is empty");
  return contents;
}

/// An unreadable file counts as empty.
std::size_t hash_contents(const std::vector<std::string>& paths) {
  std::string contents;
  for (const auto& path : paths)
    contents += read_watched(path).value_or("") + '\0';
  return std::hash<std::string>{}(contents);
}

/// OpenSSL's messages for these cases are obscure.
void check_readable(const std::string& path) {
  if (const auto contents = read_watched(path); !contents)
    throw std::runtime_error(fmt::format("{}: {}", path, contents.error()));
}

} // namespace

bool watched_files::is_stream(const std::string& path) {
  std::error_code ignored;
  return path == "-" || std::filesystem::is_other(path, ignored);
}

watched_files::watched_files(std::string description, std::vector<std::string> paths,
                             std::function<void()> load, decltype(actors::host::log) log)
    : description_(std::move(description)), paths_(std::move(paths)), load_(std::move(load)),
      log_(std::move(log)), loaded_hash_(hash_contents(paths_)), seen_hash_(loaded_hash_) {}

void watched_files::reload() {
  seen_hash_ = hash_contents(paths_);
  error_.clear();
  try_load();
}

void watched_files::reload_if_changed() {
  const auto hash = hash_contents(paths_);
  // A failure is retried, because a certificate can become valid without a change.
  if (std::exchange(seen_hash_, hash) == hash && (hash != loaded_hash_ || !error_.empty()))
    try_load();
}

void watched_files::try_load() try {
  ERR_clear_error(); // Asio would report what an earlier attempt left behind
  std::ranges::for_each(paths_, check_readable);
  load_();
  loaded_hash_ = seen_hash_;
  error_.clear();
  log_(actors::log_level::info, "reloaded the " + description_);
} catch (const std::exception& error) {
  auto text = fmt::format("cannot reload, keeping the old {}: {}", description_, error.what());
  if (std::exchange(error_, text) != text)
    log_(actors::log_level::error, text);
}

} // namespace troupe::net
