# Selects the Clang that scripts/setup.sh installs: 16 on Debian 12, and the default one elsewhere.
find_program(CMAKE_C_COMPILER NAMES clang-16 clang REQUIRED)
find_program(CMAKE_CXX_COMPILER NAMES clang++-16 clang++ REQUIRED)
