#include "actors/net/watched_files.hpp"

#include "actors/net/pem_size.hpp"

#include <fmt/format.h>
#include <openssl/err.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>

namespace troupe::net {

namespace {

/// Appends the contents of a file. Returns why it has none, or else an empty string. Stops past the largest
/// limit of a watched file, which its loader then reports.
std::string read_into(std::string& contents, const std::string& path) {
  if (watched_files::is_stream(path))
    return "not a regular file";
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
  const auto size_before = contents.size();
  for (char chunk[4'096]; file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0 &&
                          contents.size() - size_before <= max_pem_bytes;)
    contents.append(chunk, std::fread(chunk, 1, sizeof chunk, file.get()));
  if (!file || std::ferror(file.get()) != 0)
    return std::generic_category().message(errno);
  return contents.size() == size_before ? "the file is empty" : "";
}

/// An unreadable file counts as empty.
std::size_t hash_contents(const std::vector<std::string>& paths) {
  std::string contents;
  for (const auto& path : paths) {
    read_into(contents, path);
    contents += '\0';
  }
  return std::hash<std::string>{}(contents);
}

/// OpenSSL's messages for these cases are obscure.
void check_readable(const std::string& path) {
  std::string contents;
  if (const auto problem = read_into(contents, path); !problem.empty())
    throw std::runtime_error(fmt::format("{}: {}", path, problem));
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
