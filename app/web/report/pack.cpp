#include "app/web/report/pack.hpp"

#include "protocol/base64.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>
#include <isa-l/igzip_lib.h>
#include <limits>
#include <memory>

namespace troupe::web {

void column::add(std::int64_t value) {
  // Unsigned subtraction may wrap; the decoder's addition wraps back.
  const auto delta = static_cast<std::int64_t>(static_cast<std::uint64_t>(value) - last_);
  last_ = static_cast<std::uint64_t>(value);
  auto zigzag = (static_cast<std::uint64_t>(delta) << 1U) ^ static_cast<std::uint64_t>(delta >> 63);
  for (; zigzag >= 0x80; zigzag >>= 7U)
    bytes_.push_back(static_cast<char>((zigzag & 0x7fU) | 0x80U));
  bytes_.push_back(static_cast<char>(zigzag));
  ++count_;
}

std::int64_t string_table::intern(std::string_view text) {
  if (text.empty())
    return 0;
  if (const auto found = ids_.find(text); found != ids_.end())
    return found->second;
  strings_.emplace_back(text);
  return ids_[strings_.back()] = std::ssize(strings_) - 1;
}

void describe_columns(json::json_writer& header, const std::vector<column>& columns) {
  header.member("columns", columns, [&](const auto& col) {
    header.member("name", col.name());
    header.member("count", col.count());
    header.member("wide", col.wide());
  });
}

void append_with_size(std::string& out, std::string_view bytes) {
  constexpr unsigned byte_bits = 8;
  for (unsigned i = 0; i < sizeof(std::uint32_t); ++i)
    out.push_back(static_cast<char>(static_cast<std::uint32_t>(bytes.size()) >> (byte_bits * i)));
  out += bytes;
}

std::string pack(std::string_view header, const std::vector<column>& columns) {
  std::string bytes;
  append_with_size(bytes, header);
  for (const auto& col : columns)
    bytes += col.bytes();
  return bytes;
}

namespace {

/// Compresses to the zlib format, which DecompressionStream("deflate") expects.
std::string zlib_compress(std::string_view bytes) {
  constexpr std::size_t max_overhead = 1024; // of the headers, besides 5 bytes for each 64 KiB
  std::string out(bytes.size() + bytes.size() / 1024 + max_overhead, '\0');
  require(out.size() <= std::numeric_limits<std::uint32_t>::max(), "a part of the page exceeds 4 GiB");
  std::vector<std::uint8_t> memory(ISAL_DEF_LVL1_DEFAULT);
  const auto stream = std::make_unique<isal_zstream>();
  isal_deflate_stateless_init(stream.get());
  stream->gzip_flag = IGZIP_ZLIB;
  stream->level = 1;
  stream->level_buf = memory.data();
  stream->level_buf_size = static_cast<std::uint32_t>(memory.size());
  stream->next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(bytes.data())); // NOLINT(*-const-cast)
  stream->avail_in = static_cast<std::uint32_t>(bytes.size());
  stream->next_out = reinterpret_cast<std::uint8_t*>(out.data());
  stream->avail_out = static_cast<std::uint32_t>(out.size());
  const auto status = isal_deflate_stateless(stream.get());
  require(status == COMP_OK, "ISA-L cannot deflate {} bytes: {}", bytes.size(), status);
  out.resize(stream->total_out);
  return out;
}

} // namespace

std::string format_script(std::string_view name, std::string_view bytes) {
  return fmt::format("<script type=\"text/plain\" id=\"{}\">{}</script>\n", name,
                     to_base64(zlib_compress(bytes)));
}

} // namespace troupe::web
