add_subdirectory(core)
add_subdirectory(cluster)
add_subdirectory(merge)
add_subdirectory(backup)
