add_subdirectory(e2e)
add_subdirectory(mutant)
add_subdirectory(remedies)
