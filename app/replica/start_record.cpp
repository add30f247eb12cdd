#include "app/replica/start_record.hpp"

#include "app/program.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <vector>

namespace troupe::app {

namespace {

namespace fs = std::filesystem;

struct udp_socket_entry {
  std::string address; ///< `HOST:PORT`, in the hexadecimal notation of /proc/net/udp
  std::string inode;
};

/// The UDP sockets of this network namespace.
std::vector<udp_socket_entry> list_udp_sockets() {
  constexpr int columns_between = 7;
  std::vector<udp_socket_entry> sockets;
  for (const char* path : {"/proc/net/udp", "/proc/net/udp6"}) {
    std::ifstream table(path);
    for (std::string line; std::getline(table, line);) {
      std::istringstream columns(line);
      udp_socket_entry entry;
      std::string skipped;
      columns >> skipped >> entry.address;
      for (int column = 0; column < columns_between; ++column)
        columns >> skipped;
      if (columns >> entry.inode && entry.inode != "0")
        sockets.push_back(std::move(entry));
    }
  }
  return sockets;
}

/// The inode of the socket that gets the datagrams for 127.0.0.1:`port`, unless none or several may get them.
std::optional<std::string> find_listener(std::uint16_t port) {
  const auto loopback = fmt::format("{:08X}", htonl(INADDR_LOOPBACK));
  const auto mapped_loopback = fmt::format("{:024X}{}", htonl(0xFFFF), loopback);
  std::set<std::string> inodes; // the kernel may list a socket twice while others are being opened
  for (const auto& entry : list_udp_sockets())
    for (const auto& host : {loopback, mapped_loopback, std::string(8, '0'), std::string(32, '0')})
      if (entry.address == fmt::format("{}:{:04X}", host, port))
        inodes.insert(entry.inode);
  return inodes.size() == 1 ? std::optional(*inodes.begin()) : std::nullopt;
}

/// Only this user can write it, so nobody else can cause a refusal. It ignores TMPDIR, which may differ
/// between two starts.
std::optional<fs::path> open_record_directory() {
  const auto path = fmt::format("/tmp/troupe-replica-{}", ::geteuid());
  ::mkdir(path.c_str(), S_IRWXU);
  struct stat info {};
  const bool is_own = ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) &&
                      info.st_uid == ::geteuid() && (info.st_mode & (S_IWGRP | S_IWOTH)) == 0;
  return is_own ? std::optional<fs::path>(path) : std::nullopt;
}

/// The beginnings of a record's name, which is `BOOT_NETWORK_INODE_PORT_ID`.
struct record_prefixes {
  std::string boot;    ///< inodes start again at each boot
  std::string network; ///< other network namespaces may share the directory
};

std::optional<record_prefixes> read_prefixes() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat network {};
  if (boot.empty() || ::stat("/proc/self/ns/net", &network) != 0)
    return std::nullopt;
  return record_prefixes{boot, fmt::format("{}_{}_", boot, network.st_ino)};
}

/// Removes the records of the sockets that are closed.
void remove_stale_records(const fs::path& directory, const record_prefixes& prefixes) {
  std::error_code error;
  std::vector<std::string> names;
  for (fs::directory_iterator file(directory, error), end; !error && file != end; file.increment(error))
    names.push_back(file->path().filename());
  const auto sockets = list_udp_sockets(); // after the names, so that it has the socket of each live record
  for (const auto& name : names) {
    const auto is_its_socket = [&](const udp_socket_entry& entry) {
      return name.starts_with(fmt::format("{}{}_", prefixes.network, entry.inode));
    };
    if (!name.starts_with(prefixes.boot) ||
        (name.starts_with(prefixes.network) && std::ranges::none_of(sockets, is_its_socket)))
      fs::remove(directory / name, error);
  }
}

} // namespace

void record_start(std::uint16_t port, replica_id self, bool has_disk) {
  const auto inode = find_listener(port);
  const auto prefixes = read_prefixes();
  const auto directory = inode && prefixes ? open_record_directory() : std::nullopt;
  if (!directory)
    return;
  // A record is a symbolic link, because that gets its name and its content in one step.
  const auto record =
      *directory / fmt::format("{}{}_{}_{}", prefixes->network, *inode, port, to_string(self));
  std::error_code error;
  fs::create_symlink(has_disk ? "disk" : "memory", record, error);
  if (error != std::errc::file_exists)
    return remove_stale_records(*directory, *prefixes);
  const bool was_in_memory = fs::read_symlink(record, error) == "memory";
  if (was_in_memory || !has_disk)
    throw usage_error(fmt::format(
        "{} has already run against the simulator on port {}, {}. Without its log and its vote, it could "
        "lose acknowledged writes. {}",
        to_string(self), port, was_in_memory ? "without --data" : "with --data",
        was_in_memory ? "Leave it stopped, or start the simulator anew. A replica that must restart needs "
                        "--data from its first start"
                      : "Give it the same --data again"));
}

} // namespace troupe::app
