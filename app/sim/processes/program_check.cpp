#include "app/sim/processes/program_check.hpp"

#include "app/sim/processes/process_cluster.hpp"
#include "protocol/quote.hpp"

#include <cstring>
#include <elf.h>
#include <fmt/format.h>
#include <fstream>
#include <sstream>

namespace troupe::sim {

namespace {

using namespace std::string_view_literals;

/// Holds the headers and notes of any program.
constexpr std::size_t header_bytes = 16 << 10;
constexpr std::size_t max_symbol_name_bytes = 16 << 20;

std::string read_at(std::ifstream& file, std::uint64_t offset, std::size_t size) {
  std::string bytes(size, '\0');
  file.clear();
  file.seekg(static_cast<std::streamoff>(offset));
  file.read(bytes.data(), static_cast<std::streamsize>(size));
  bytes.resize(static_cast<std::size_t>(file.gcount()));
  return bytes;
}

/// Is zero beyond the end of the file.
template <class Header>
Header header_at(std::ifstream& file, std::uint64_t offset) {
  Header header{};
  const auto bytes = read_at(file, offset, sizeof header);
  std::memcpy(&header, bytes.data(), bytes.size());
  return header;
}

/// The path of the dynamic loader; empty for a static program.
std::string loader_of(std::ifstream& file, const Elf64_Ehdr& elf) {
  for (std::size_t i = 0; i < elf.e_phnum; ++i)
    if (const auto segment = header_at<Elf64_Phdr>(file, elf.e_phoff + i * sizeof(Elf64_Phdr));
        segment.p_type == PT_INTERP)
      return read_at(file, segment.p_offset, std::min(segment.p_filesz, header_bytes));
  return {};
}

bool is_sanitized(std::ifstream& file, const Elf64_Ehdr& elf) {
  for (std::size_t i = 0; i < elf.e_shnum; ++i) {
    const auto section = header_at<Elf64_Shdr>(file, elf.e_shoff + i * sizeof(Elf64_Shdr));
    if (section.sh_type != SHT_STRTAB || !(section.sh_flags & SHF_ALLOC))
      continue;
    const auto names = read_at(file, section.sh_offset, std::min(section.sh_size, max_symbol_name_bytes));
    for (const auto* symbol : {"__asan_init", "__tsan_init", "__msan_init", "__lsan_init"})
      if (names.find(symbol) != names.npos)
        return true;
  }
  return false;
}

/// What is wrong with a binary, as a predicate; empty if nothing is.
std::string_view obstacle_in(std::ifstream& file, std::string_view start) {
  if (start.find("\4\0\0\0Go\0\0"sv) != start.npos) // the note with the build id
    return "is a Go program, which bypasses the C library";
  const auto elf = header_at<Elf64_Ehdr>(file, 0);
  if (elf.e_ident[EI_CLASS] != ELFCLASS64)
    return "is a 32-bit program";
  const auto loader = loader_of(file, elf);
  if (loader.empty())
    return "is linked statically, so it cannot load the library that provides virtual time";
  if (loader.find("musl") != loader.npos)
    return "uses musl instead of the GNU C library";
  return is_sanitized(file, elf) ? "is built with a sanitizer, which bypasses the C library" : "";
}

} // namespace

void require_interceptable(const std::filesystem::path& program) {
  constexpr int max_interpreters = 4; // as in the kernel
  auto path = program;
  std::error_code ignored;
  for (int depth = 0; depth <= max_interpreters && std::filesystem::is_regular_file(path, ignored); ++depth) {
    std::ifstream file(path, std::ios::binary);
    const auto start = read_at(file, 0, header_bytes);
    // The dynamic loader looks like a static program. The tarball's programs start through links to it.
    const auto real_name = std::filesystem::canonical(path, ignored).filename().string();
    if (start.starts_with(ELFMAG) && !real_name.starts_with("ld-linux"))
      if (const auto obstacle = obstacle_in(file, start); !obstacle.empty())
        throw needs_real_time(fmt::format("{} {}", printable(path.filename().string()), obstacle));
    if (!start.starts_with("#!"))
      return;
    std::string interpreter;
    std::istringstream(start.substr(2)) >> interpreter;
    path = interpreter;
  }
}

} // namespace troupe::sim
