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

/// The version and the settings with which Go has built the program; empty if it is not a Go program.
std::string go_build_info(std::ifstream& file, const Elf64_Ehdr& elf) {
  constexpr auto magic = "\xff Go buildinf:"sv;
  for (std::size_t i = 0; i < elf.e_shnum; ++i)
    if (const auto section = header_at<Elf64_Shdr>(file, elf.e_shoff + i * sizeof(Elf64_Shdr));
        section.sh_type == SHT_PROGBITS && section.sh_size >= magic.size() &&
        read_at(file, section.sh_offset, magic.size()) == magic)
      return read_at(file, section.sh_offset, std::min(section.sh_size, max_symbol_name_bytes));
  return {};
}

/// What keeps a Go program from replaying, as a predicate; empty if nothing does.
std::string_view obstacle_in_go(const Elf64_Ehdr& elf, const std::string& build_info) {
  constexpr int first_minor_version = 22;
  constexpr auto version_prefix = "go1."sv;
  if (elf.e_machine != EM_X86_64)
    return "is a Go program, and those replay only on x86-64";
  if (const auto version = build_info.find(version_prefix);
      version == build_info.npos ||
      std::strtol(&build_info[version + version_prefix.size()], nullptr, 10) < first_minor_version)
    return "is not built with Go 1.22 or later, and earlier versions take random numbers from the "
           "processor's clock";
  if (build_info.find("path\tcmd/go\n") != build_info.npos)
    return "is Go's build tool; run `go build` first, and start the program that it makes";
  return build_info.find("-race=true") != build_info.npos ? "is built with Go's race detector" : "";
}

/// @param start  the first bytes of the file
preload::program_kind classify_binary(const std::filesystem::path& path, std::ifstream& file,
                                      std::string_view start) {
  const auto refuse_if = [&](bool condition, std::string_view predicate) {
    if (condition)
      throw needs_real_time(fmt::format("{} {}", printable(path.filename().string()), predicate));
  };
  const auto elf = header_at<Elf64_Ehdr>(file, 0);
  refuse_if(elf.e_ident[EI_CLASS] != ELFCLASS64, "is a 32-bit program");
  const auto loader = loader_of(file, elf);
  refuse_if(loader.find("musl") != loader.npos, "uses musl instead of the GNU C library");
  const auto build_info = go_build_info(file, elf);
  const bool is_go =
      !build_info.empty() || start.find("\4\0\0\0Go\0\0"sv) != start.npos; // the note with the build id
  const auto obstacle = is_go ? obstacle_in_go(elf, build_info) : "";
  refuse_if(!obstacle.empty(), obstacle);
  refuse_if(is_sanitized(file, elf), "is built with a sanitizer, which bypasses the C library");
  using enum preload::program_kind;
  if (loader.empty() && !(is_go && elf.e_type == ET_EXEC))
    return static_helper;
  return !is_go ? ordinary : loader.empty() ? static_go : dynamic_go;
}

} // namespace

preload::program_kind classify_program(const std::filesystem::path& program) {
  constexpr int max_interpreters = 4; // as in the kernel
  auto path = program;
  std::error_code ignored;
  for (int depth = 0; depth <= max_interpreters && std::filesystem::is_regular_file(path, ignored); ++depth) {
    std::ifstream file(path, std::ios::binary);
    const auto start = read_at(file, 0, header_bytes);
    // The dynamic loader looks like a static program. The tarball's programs start through links to it.
    const auto real_name = std::filesystem::canonical(path, ignored).filename().string();
    if (start.starts_with(ELFMAG) && !real_name.starts_with("ld-linux")) {
      const auto kind = classify_binary(path, file, start);
      if ((kind == preload::program_kind::static_go || kind == preload::program_kind::static_helper) &&
          depth > 0)
        throw needs_real_time("the interpreter of its script is linked statically");
      return kind;
    }
    if (!start.starts_with("#!"))
      break;
    std::string interpreter;
    std::istringstream(start.substr(2)) >> interpreter;
    path = interpreter;
  }
  return preload::program_kind::ordinary;
}

void refuse_static_program(const std::filesystem::path& program) {
  const auto name = program.filename().string();
  throw needs_real_time(fmt::format(
      "{} is linked statically, so it cannot load the library that provides virtual time{}", printable(name),
      name.starts_with("ldconfig") ? " (Python starts it for `import uuid` and `ctypes.util`)" : ""));
}

} // namespace troupe::sim
