#pragma once
// The collection types. They share an interface:
//
// - `write_header` and `read_header` serialize the encoding for snapshots, `write` and `read` one element.
// - `bytes` estimates heap usage, and is equal on all nodes.
// - `free_step` frees incrementally.
// - `encoding` serves OBJECT ENCODING. A list has only one, so it has no such function.
//
// Hashes, sets and sorted sets start as a listpack. One that outgrows it converts to trees, and never
// converts back. `scan_index` returns the hash-ordered tree, or null while the collection is packed;
// `packed_elements` returns the listpack, or null afterwards. See server/docs/design/keyspace.md.

#include "server/store/types/hash.hpp"
#include "server/store/types/list.hpp"
#include "server/store/types/set.hpp"
#include "server/store/types/sorted_set.hpp"
