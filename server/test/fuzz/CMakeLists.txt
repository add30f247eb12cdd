troupe_fuzz(keyspace SOURCES keyspace_fuzz.cpp LIBRARIES troupe_store)
troupe_fuzz(rdb SOURCES rdb_fuzz.cpp LIBRARIES troupe_rdb_reader)
troupe_fuzz(redis SOURCES redis_fuzz.cpp LIBRARIES troupe_redis)
troupe_fuzz(heap SOURCES heap_fuzz.cpp LIBRARIES troupe_workload troupe_counted_heap)
