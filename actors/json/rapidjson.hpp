#pragma once
// RapidJSON's types, with an allocator that reports a lack of memory. Its own returns a null pointer, which
// RapidJSON then writes through. So use these instead of its Document, Value, Reader and Writer. Parse only
// through reading.hpp.

#include "protocol/allocation.hpp"

#include <cstdlib>
#include <rapidjson/document.h>
#include <rapidjson/prettywriter.h>
#include <rapidjson/reader.h>
#include <rapidjson/stringbuffer.h>

namespace troupe::json {

/// RapidJSON's allocator concept. Fails as `new` does, and returns null only for a size of zero.
struct checked_allocator {
  static constexpr bool kNeedFree = true;

  static void* Malloc(std::size_t size) { return Realloc(nullptr, 0, size); }
  static void* Realloc(void* block, std::size_t /*old_size*/, std::size_t size) {
    if (size == 0) {
      Free(block);
      return nullptr;
    }
    void* const resized = std::realloc(block, size);
    if (resized == nullptr)
      fail_allocation();
    return resized;
  }
  static void Free(void* block) { std::free(block); }
};

using pool_allocator = rapidjson::MemoryPoolAllocator<checked_allocator>;
using json_value = rapidjson::GenericValue<rapidjson::UTF8<>, pool_allocator>;
using json_document = rapidjson::GenericDocument<rapidjson::UTF8<>, pool_allocator, checked_allocator>;
using string_buffer = rapidjson::GenericStringBuffer<rapidjson::UTF8<>, checked_allocator>;
using sax_reader = rapidjson::GenericReader<rapidjson::UTF8<>, rapidjson::UTF8<>, checked_allocator>;
template <class Stream>
using sax_writer = rapidjson::Writer<Stream, rapidjson::UTF8<>, rapidjson::UTF8<>, checked_allocator>;
template <class Stream>
using pretty_writer =
    rapidjson::PrettyWriter<Stream, rapidjson::UTF8<>, rapidjson::UTF8<>, checked_allocator>;

} // namespace troupe::json
