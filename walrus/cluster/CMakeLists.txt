add_subdirectory(metadata)
add_subdirectory(segments)
add_subdirectory(store)
add_subdirectory(member)
