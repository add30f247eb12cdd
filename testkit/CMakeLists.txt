add_subdirectory(check)
add_subdirectory(course)
add_subdirectory(diagnosis)
add_subdirectory(cluster)
