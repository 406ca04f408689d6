# The Rust side of this driver, built by cargo, offline, from what scripts/setup.sh fetched.
#
# Whether it can be built is found out while configuring, because a toolchain or crates that are
# absent must cost the driver and nothing else.  Sets `reason_var` to "" and defines
# walrus::upstream_shim, or sets it to why not.

set(WALRUS_UPSTREAM_MIN_RUST 1.100)  # rust-version of shim/Cargo.toml

function(walrus_build_upstream_shim reason_var)
  set(source ${PROJECT_SOURCE_DIR}/compare/upstream/shim)
  set(target ${PROJECT_BINARY_DIR}/compare/upstream/cargo)

  find_program(WALRUS_CARGO cargo HINTS $ENV{HOME}/.cargo/bin)
  if(NOT WALRUS_CARGO)
    set(${reason_var} "cargo was not found" PARENT_SCOPE)
    return()
  endif()
  execute_process(COMMAND ${WALRUS_CARGO} --version --verbose OUTPUT_VARIABLE about ERROR_QUIET)
  string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" version "${about}")
  string(REGEX REPLACE ".*host: ([^\n]+).*" "\\1" host "${about}")
  if(version VERSION_LESS WALRUS_UPSTREAM_MIN_RUST)
    set(${reason_var} "cargo ${version} is older than ${WALRUS_UPSTREAM_MIN_RUST}"
        PARENT_SCOPE)
    return()
  endif()

  set(manifest --offline --locked --manifest-path ${source}/Cargo.toml)
  execute_process(COMMAND ${WALRUS_CARGO} fetch ${manifest} --target ${host}
                  RESULT_VARIABLE result OUTPUT_QUIET ERROR_QUIET)
  if(NOT result EQUAL 0)
    set(${reason_var} "its crates are not there (scripts/setup.sh fetches them)" PARENT_SCOPE)
    return()
  endif()

  file(READ ${source}/Cargo.lock lock)
  string(REGEX MATCH "name = \"walrus-rust\"\nversion = \"([0-9.]+)\"" found "${lock}")
  set(crate ${CMAKE_MATCH_1})
  set(library ${target}/release/libwalrus_upstream_shim.a)
  add_custom_command(
    OUTPUT ${library}
    COMMAND ${WALRUS_CARGO} build --quiet --release --target-dir ${target} ${manifest}
    DEPENDS ${source}/Cargo.toml ${source}/Cargo.lock ${source}/src/lib.rs
    COMMENT "Building the original crate ${crate}; -D WALRUS_COMPARE_UPSTREAM=OFF does without"
    VERBATIM)
  add_custom_target(walrus_upstream_crate DEPENDS ${library})

  find_package(Threads REQUIRED)
  add_library(walrus::upstream_shim STATIC IMPORTED GLOBAL)
  set_target_properties(walrus::upstream_shim PROPERTIES
    IMPORTED_LOCATION ${library}
    INTERFACE_COMPILE_DEFINITIONS WALRUS_UPSTREAM_VERSION="${crate}"
    INTERFACE_LINK_LIBRARIES "Threads::Threads;${CMAKE_DL_LIBS};m")
  add_dependencies(walrus::upstream_shim walrus_upstream_crate)
  set(${reason_var} "" PARENT_SCOPE)
endfunction()
