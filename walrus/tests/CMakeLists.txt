add_subdirectory(e2e)
add_subdirectory(mutant)
