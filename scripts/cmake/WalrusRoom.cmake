# What a room says about itself.
#
# walrus_room(name [COLD|LIGHT] ...) makes the library walrus::name, its tests, benches, fuzzers.
#   HEADERS            what others may include: installed, and each must compile alone; a header
#                      that is not named is private to its folder and the subfolders
#   SOURCES            its .cc files; all paths are relative to the room's folder
#   DEPS               public dependencies;  PRIVATE_DEPS those that its headers do not show
#   TESTS, TEST_DEPS   one test program walrus_<name>_test, registered test by test; WALRUS_UNITY
#                      compiles tests together, too: what they name at file level is theirs alone
#   COLD               the module is not on the data path, and is compiled with WALRUS_COLD_FLAGS
#   COLD_SOURCES       further .cc files of which the same is true
#   LIGHT              the module is a checker or a simulation, and is compiled with -O1
#   LABEL              ctest label of TESTS: unit (default), sim, stress or system
#   BENCHES            one program each, linked with Google Benchmark; ctest runs a smoke of each
#   FUZZERS            one libFuzzer program each; ctest runs each for WALRUS_FUZZ_SECONDS
#
# walrus_test(program LABEL label SOURCES ... DEPS ...) adds one more GoogleTest program, for tests
# of another label.
#
# walrus_use_mutants(program...) links test programs with the mutants (walrus/base/mutant.h) of all
# libraries that they use.  Those libraries must be named as walrus::name.
#
# walrus_link_optimised_first(program) keeps cold code from slowing the program's data path down.

include(GoogleTest)

# CTest ends a test script that hangs after this many seconds.
set(walrus_script_timeout_s 900)
if(WALRUS_SANITIZE)
  set(walrus_script_timeout_s 1800)
endif()

add_library(walrus_warnings INTERFACE)
target_compile_options(walrus_warnings INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion)

# GCC wrongly reports the storage of empty optionals and of variants as uninitialised.
target_compile_options(walrus_warnings INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

if(WALRUS_USE_MOLD)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold WALRUS_HAVE_MOLD)
endif()

add_library(walrus_sanitize INTERFACE)
if(WALRUS_SANITIZE)
  target_compile_options(walrus_sanitize INTERFACE -fsanitize=${WALRUS_SANITIZE}
                         -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(walrus_sanitize INTERFACE -fsanitize=${WALRUS_SANITIZE})
  if(WALRUS_SANITIZE MATCHES undefined AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # UBSan's tables hold millions of pointers, which each start of a program would relocate.
    target_link_options(walrus_sanitize INTERFACE
                        $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
  endif()
  if(WALRUS_SANITIZE MATCHES thread)
    # asio has fences, which TSan does not follow; it has no wrong reports for want of them here.
    target_compile_options(walrus_sanitize INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
  endif()
endif()
if(WALRUS_BUILD_FUZZ)
  # Coverage feedback from the code under test, not only from the fuzz target.
  target_compile_options(walrus_sanitize INTERFACE -fsanitize=fuzzer-no-link)
endif()

# The sanitizer presets use -Og.  With that level throughout, the end-to-end tests would lose more
# time in every run than the compiler saves once.
if(WALRUS_SANITIZE)
  set(walrus_hot_options $<$<CONFIG:Debug>:-O1>)
endif()
set(walrus_light_options $<$<CONFIG:RelWithDebInfo>:-O1>)
set(walrus_cold_options $<$<CONFIG:RelWithDebInfo>:${WALRUS_COLD_FLAGS}>)
set(walrus_test_options "$<$<CONFIG:RelWithDebInfo>:-Og;-g0>")

# Most of the compiler's work is reading headers and instantiating their templates.  WALRUS_UNITY
# does that once for a batch of files, and precompiles the headers that nearly every file includes.
# This function defines the target `headers`, which owns one set of precompiled headers.
function(walrus_common_headers headers libraries)
  file(CONFIGURE OUTPUT ${headers}.cc CONTENT "")
  add_library(${headers} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${headers}.cc)
  target_compile_features(${headers} PUBLIC cxx_std_23)
  set_target_properties(${headers} PROPERTIES CXX_EXTENSIONS OFF)
  target_link_libraries(${headers} PRIVATE walrus_warnings walrus_sanitize ${libraries})
  target_precompile_headers(${headers} PRIVATE ${ARGN})
endfunction()

if(WALRUS_UNITY)
  set(common <algorithm> <array> <atomic> <chrono> <condition_variable> <cstdint> <cstring>
             <filesystem> <functional> <map> <memory> <mutex> <optional> <random> <set> <span>
             <string> <string_view> <thread> <unordered_map> <utility> <variant> <vector>)
  walrus_common_headers(walrus_headers "" ${common})
  target_compile_options(walrus_headers PRIVATE ${walrus_hot_options})
  walrus_common_headers(walrus_cold_headers "" ${common})
  target_compile_options(walrus_cold_headers PRIVATE ${walrus_cold_options})
  walrus_common_headers(walrus_light_headers "" ${common})
  target_compile_options(walrus_light_headers PRIVATE ${walrus_light_options})
  if(WALRUS_BUILD_TESTS)
    walrus_common_headers(walrus_test_headers GTest::gmock ${common} <gmock/gmock.h>)
    target_compile_options(walrus_test_headers PRIVATE ${walrus_test_options})
    walrus_common_headers(walrus_sim_headers GTest::gmock ${common} <gmock/gmock.h>)
    target_compile_options(walrus_sim_headers PRIVATE ${walrus_light_options} ${walrus_hot_options})
  endif()
endif()

# Gives the sources of a target to the compiler in batches.  CMake's own batches name their sources
# by absolute paths, so that ccache would know nothing in another clone.  Left out are sources that
# say so (SKIP_UNITY_BUILD_INCLUSION) or have flags of their own.
function(walrus_batch_sources target)
  get_target_property(size ${target} WALRUS_BATCH_SIZE)
  if(NOT size)
    return()
  endif()
  get_target_property(folder ${target} SOURCE_DIR)
  get_target_property(build_folder ${target} BINARY_DIR)
  get_target_property(sources ${target} SOURCES)
  set(alone)
  set(together)
  foreach(source IN LISTS sources)
    if(source MATCHES "^\\$<TARGET_OBJECTS:")
      list(APPEND alone ${source})
      continue()
    endif()
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE)
    cmake_path(IS_PREFIX PROJECT_SOURCE_DIR ${source} ours)
    cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${source} made)
    set(special)
    foreach(property SKIP_UNITY_BUILD_INCLUSION COMPILE_DEFINITIONS COMPILE_OPTIONS)
      get_source_file_property(value ${source} TARGET_DIRECTORY ${target} ${property})
      if(value)
        set(special ON)
      endif()
    endforeach()
    if(special OR made OR NOT ours OR NOT source MATCHES "\\.cc$")
      list(APPEND alone ${source})
    else()
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
      list(APPEND together ${source})
    endif()
  endforeach()

  set(number 0)
  math(EXPR largest "${size} * 3 / 2")
  while(together)
    # Each batch instantiates the same templates again, so a small rest joins the previous batch.
    list(LENGTH together left)
    if(left LESS_EQUAL largest)
      set(size ${left})
    endif()
    list(SUBLIST together 0 ${size} batch)
    list(REMOVE_ITEM together ${batch})
    list(TRANSFORM batch REPLACE "(.+)" "#include \"\\1\"\n")
    list(JOIN batch "" content)
    set(file ${build_folder}/${target}_batch_${number}.cc)
    math(EXPR number "${number} + 1")
    file(CONFIGURE OUTPUT ${file} CONTENT "${content}" @ONLY)
    list(APPEND alone ${file})
  endwhile()
  set_target_properties(${target} PROPERTIES SOURCES "${alone}")
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR})
endfunction()

# Runs when every target has its sources.
function(walrus_batch_all_sources)
  get_property(targets GLOBAL PROPERTY WALRUS_BATCHED)
  foreach(target IN LISTS targets)
    walrus_batch_sources(${target})
  endforeach()
endfunction()
if(WALRUS_UNITY)
  cmake_language(DEFER DIRECTORY ${PROJECT_SOURCE_DIR} CALL walrus_batch_all_sources)
endif()

# What every target of ours has in common.  COLD, LIGHT: as for a module.  HEADERS: the target whose
# precompiled headers it takes.
function(walrus_target target)
  cmake_parse_arguments(TARGET "COLD;LIGHT" "HEADERS" "" ${ARGN})
  if(NOT TARGET_HEADERS AND TARGET_COLD)
    set(TARGET_HEADERS walrus_cold_headers)
  elseif(NOT TARGET_HEADERS AND TARGET_LIGHT)
    set(TARGET_HEADERS walrus_light_headers)
  elseif(NOT TARGET_HEADERS)
    set(TARGET_HEADERS walrus_headers)
    target_compile_options(${target} PRIVATE ${walrus_hot_options})
  endif()
  if(WALRUS_UNITY)
    target_precompile_headers(${target} REUSE_FROM ${TARGET_HEADERS})
    # Looking for memory to free takes a twentieth of the time, and finds little.
    target_compile_options(${target} PRIVATE
                           $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=4000000>)
  endif()
  target_compile_features(${target} PUBLIC cxx_std_23)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF)
  if(WALRUS_UNITY)
    set_target_properties(${target} PROPERTIES WALRUS_BATCH_SIZE 32)
    set_property(GLOBAL APPEND PROPERTY WALRUS_BATCHED ${target})
  endif()
  # Messages and debug information name files from the project's folder, wherever the clone lies.
  target_compile_options(${target} PRIVATE -ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
  if(TARGET_COLD)
    target_compile_options(${target} PRIVATE ${walrus_cold_options})
  elseif(TARGET_LIGHT)
    target_compile_options(${target} PRIVATE ${walrus_light_options})
  endif()
  # Sanitizers cause false warnings, as GCC's manual explains.
  if(WALRUS_WERROR AND NOT WALRUS_SANITIZE)
    set_property(TARGET ${target} PROPERTY CXX_COMPILER_LAUNCHER
                 ${PROJECT_SOURCE_DIR}/scripts/cmake/reject_warnings.sh
                 ${CMAKE_CXX_COMPILER_LAUNCHER})
  endif()
  if(WALRUS_USE_MOLD AND WALRUS_HAVE_MOLD)
    # A linker that forks would hide its CPU time from scripts/check.sh.
    target_link_options(${target} PRIVATE -fuse-ld=mold LINKER:--no-fork)
  endif()
  target_link_libraries(${target} PRIVATE $<BUILD_INTERFACE:walrus_warnings>
                                          $<BUILD_INTERFACE:walrus_sanitize>)
endfunction()

# walrus_build_paths(target NAME=path...) declares each path as a C string in <build_paths.h>.  With
# a path among the compiler options, other clones would not find the target in the compiler cache.
function(walrus_build_paths target)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/${target}_paths)
  set(header "#pragma once\ninline namespace ${target}_paths {\n")
  set(source "#include <build_paths.h>\n")
  foreach(entry IN LISTS ARGN)
    string(REGEX MATCH "^([A-Z_]+)=(.*)$" _ "${entry}")
    string(APPEND header "extern const char* const ${CMAKE_MATCH_1};\n")
    string(APPEND source
           "const char* const ${target}_paths::${CMAKE_MATCH_1} = R\"(${CMAKE_MATCH_2})\";\n")
  endforeach()
  file(CONFIGURE OUTPUT ${folder}/build_paths.h CONTENT "${header}}\n")
  file(GENERATE OUTPUT ${folder}/build_paths.cc CONTENT "${source}")
  set_source_files_properties(${folder}/build_paths.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  target_sources(${target} PRIVATE ${folder}/build_paths.cc)
  target_include_directories(${target} PRIVATE ${folder})
endfunction()

# Lists each GoogleTest program with its label, so that scripts/check.sh can divide them into parts.
file(WRITE ${PROJECT_BINARY_DIR}/test_programs.txt "")

function(walrus_test program)
  cmake_parse_arguments(TEST "" "LABEL" "SOURCES;DEPS" ${ARGN})
  add_executable(${program} ${TEST_SOURCES})
  file(APPEND ${PROJECT_BINARY_DIR}/test_programs.txt "${program} ${TEST_LABEL}\n")
  # The target walrus_<label>_programs builds every GoogleTest program with that label.
  if(NOT TARGET walrus_${TEST_LABEL}_programs)
    add_custom_target(walrus_${TEST_LABEL}_programs)
  endif()
  add_dependencies(walrus_${TEST_LABEL}_programs ${program})
  if(TEST_LABEL STREQUAL sim)
    # Simulations and searches spend much of their time in the test's own code.
    walrus_target(${program} LIGHT HEADERS walrus_sim_headers)
    target_compile_options(${program} PRIVATE ${walrus_hot_options})
  else()
    # The code under test is optimised in full.  The tests take longer to compile than to run.
    walrus_target(${program} HEADERS walrus_test_headers)
    target_compile_options(${program} PRIVATE ${walrus_test_options})
  endif()
  if(WALRUS_UNITY)
    set_target_properties(${program} PROPERTIES WALRUS_BATCH_SIZE 18)
  endif()
  target_link_libraries(${program} PRIVATE ${TEST_DEPS} GTest::gtest GTest::gmock
                                           GTest::gtest_main)
  set(timeout 300)
  if(WALRUS_SANITIZE OR TEST_LABEL STREQUAL sim)
    # Sanitizers make a test five times slower, and scripts/check.sh can run the simulations at idle
    # priority.
    set(timeout 1200)
  endif()
  if(TEST_LABEL STREQUAL sim AND NOT WALRUS_SANITIZE)
    # Simulations and searches allocate all the time.  Sanitizers bring their own allocator.
    target_link_libraries(${program} PRIVATE $<LINK_ONLY:mimalloc>)
  endif()
  gtest_discover_tests(${program} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT ${timeout}
                       PROPERTIES LABELS ${TEST_LABEL} TIMEOUT ${timeout})
endfunction()

function(walrus_bench source)
  cmake_parse_arguments(BENCH "" "" "DEPS" ${ARGN})
  cmake_path(GET source STEM program)
  add_executable(${program} ${source})
  walrus_target(${program})
  target_link_libraries(${program} PRIVATE ${BENCH_DEPS} benchmark::benchmark_main)
  if(WALRUS_BUILD_TESTS)
    add_test(NAME bench.${program}
             COMMAND ${PROJECT_SOURCE_DIR}/scripts/bench_smoke.sh $<TARGET_FILE:${program}>)
    set_tests_properties(bench.${program} PROPERTIES LABELS system TIMEOUT 300)
  endif()
endfunction()

function(walrus_fuzzer source)
  cmake_parse_arguments(FUZZ "" "" "DEPS" ${ARGN})
  cmake_path(GET source STEM program)
  add_executable(${program} ${source})
  walrus_target(${program})
  target_link_options(${program} PRIVATE -fsanitize=fuzzer)
  target_link_libraries(${program} PRIVATE ${FUZZ_DEPS})
  if(NOT TARGET walrus_fuzz_programs)
    add_custom_target(walrus_fuzz_programs)
  endif()
  add_dependencies(walrus_fuzz_programs ${program})

  # The corpus outlives the run: the next one starts from what this one learned.
  set(corpus ${PROJECT_BINARY_DIR}/corpus/${program})
  file(MAKE_DIRECTORY ${corpus})
  math(EXPR timeout "${WALRUS_FUZZ_SECONDS} + 60")
  add_test(NAME fuzz.${program}
           COMMAND ${program} -max_total_time=${WALRUS_FUZZ_SECONDS} -print_final_stats=1
                   -artifact_prefix=${corpus}- ${corpus})
  set_tests_properties(fuzz.${program} PROPERTIES LABELS fuzz TIMEOUT ${timeout})
endfunction()

function(walrus_use_mutants)
  set_property(TARGET ${ARGN} PROPERTY WALRUS_USES_MUTANTS ON)
  set_property(TARGET ${ARGN} APPEND PROPERTY COMPILE_DEFINITIONS WALRUS_MUTANTS)
endfunction()

# The linker keeps the first copy of each inline function, which must not be that of a cold object.
# So the optimised objects of all modules that the program uses come first on its command line.
function(walrus_link_optimised_first program)
  set_property(TARGET ${program} PROPERTY WALRUS_OPTIMISED_FIRST ON)
endfunction()

# Sets `result` to those of the sources that call mutant_on().
function(walrus_find_switches result)
  set(found)
  foreach(source IN LISTS ARGN)
    file(STRINGS ${source} calls REGEX "mutant_on\\(" LIMIT_COUNT 1)
    if(calls)
      list(APPEND found ${source})
    endif()
  endforeach()
  set(${result} ${found} PARENT_SCOPE)
endfunction()

function(walrus_room name)
  cmake_parse_arguments(ROOM "COLD;LIGHT" "LABEL"
    "HEADERS;SOURCES;COLD_SOURCES;DEPS;PRIVATE_DEPS;TESTS;TEST_DEPS;BENCHES;FUZZERS" ${ARGN})
  set(target walrus_${name})
  walrus_find_switches(switched ${ROOM_SOURCES} ${ROOM_COLD_SOURCES})
  list(REMOVE_ITEM ROOM_SOURCES "" ${switched})
  list(REMOVE_ITEM ROOM_COLD_SOURCES "" ${switched})
  add_library(${target} STATIC ${ROOM_SOURCES})
  target_sources(${target} PUBLIC FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR}
                 FILES ${ROOM_HEADERS})
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name}
                        VERIFY_INTERFACE_HEADER_SETS ON)
  set(parts ${target})
  set(objects $<TARGET_OBJECTS:${target}>)
  set(cold_objects)
  if(ROOM_COLD_SOURCES)
    add_library(${target}_cold OBJECT ${ROOM_COLD_SOURCES})
    set(cold_objects $<TARGET_OBJECTS:${target}_cold>)
    target_sources(${target} PRIVATE ${cold_objects})
    list(APPEND parts ${target}_cold)
  endif()
  if(switched)
    add_library(${target}_switched OBJECT ${switched})
    target_sources(${target} PRIVATE $<TARGET_OBJECTS:${target}_switched>)
    list(APPEND parts ${target}_switched)
    list(APPEND objects $<TARGET_OBJECTS:${target}_switched>)
  endif()
  if(NOT ROOM_COLD AND NOT ROOM_LIGHT)
    target_link_options(${target} INTERFACE
      "$<BUILD_INTERFACE:$<$<BOOL:$<TARGET_PROPERTY:WALRUS_OPTIMISED_FIRST>>:${objects}>>")
  endif()
  if(switched AND WALRUS_BUILD_TESTS)
    # This library shares the objects of the sources without a switch.  Each program links either
    # it or the ordinary library, never both.
    add_library(${target}_mutants STATIC EXCLUDE_FROM_ALL ${switched} $<TARGET_OBJECTS:${target}>
                                                          ${cold_objects})
    target_compile_definitions(${target}_mutants PRIVATE WALRUS_MUTANTS)
    list(APPEND parts ${target}_mutants)
    add_library(${target}_choice INTERFACE)
    target_link_libraries(${target}_choice INTERFACE
      $<IF:$<BOOL:$<TARGET_PROPERTY:WALRUS_USES_MUTANTS>>,${target}_mutants,${target}>)
    add_library(walrus::${name} ALIAS ${target}_choice)
  else()
    add_library(walrus::${name} ALIAS ${target})
  endif()
  foreach(part IN LISTS parts)
    if(ROOM_COLD OR part STREQUAL "${target}_cold")
      walrus_target(${part} COLD)
    elseif(ROOM_LIGHT)
      walrus_target(${part} LIGHT)
    else()
      walrus_target(${part})
    endif()
    target_link_libraries(${part} PUBLIC ${ROOM_DEPS} PRIVATE ${ROOM_PRIVATE_DEPS})
  endforeach()

  if(WALRUS_BUILD_TESTS AND ROOM_TESTS)
    if(NOT ROOM_LABEL)
      set(ROOM_LABEL unit)
    endif()
    walrus_test(${target}_test LABEL ${ROOM_LABEL}
                SOURCES ${ROOM_TESTS} DEPS walrus::${name} ${ROOM_TEST_DEPS})
  endif()
  if(WALRUS_BUILD_BENCH)
    foreach(source IN LISTS ROOM_BENCHES)
      walrus_bench(${source} DEPS walrus::${name} ${ROOM_TEST_DEPS})
    endforeach()
  endif()
  if(WALRUS_BUILD_FUZZ)
    foreach(source IN LISTS ROOM_FUZZERS)
      walrus_fuzzer(${source} DEPS walrus::${name} ${ROOM_TEST_DEPS})
    endforeach()
  endif()
endfunction()
