# What every target of ours is compiled with. Targets link `meridian-flags` and say nothing more.

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON) # cleanup, typeof, statement expressions
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

set(MERIDIAN_SANITIZE "" CACHE STRING "list for -fsanitize=, empty for none")
option(MERIDIAN_WERROR "treat compiler warnings as errors, for development and CI" OFF)
option(MERIDIAN_SLOW_CHECKS "compile MUST_SLOW in" OFF)
option(MERIDIAN_FUZZ "build the libFuzzer targets (clang)" OFF)
option(MERIDIAN_HARDEN "link-time optimisation and hardening for what is shipped" OFF)

# With paths relative to the source tree, so that clones share the cache. CCACHE_DISABLE=1 turns it off.
find_program(CCACHE ccache)
if(CCACHE AND NOT DEFINED CMAKE_C_COMPILER_LAUNCHER)
	set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 ${CCACHE})
endif()
file(RELATIVE_PATH relative_source ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
string(REGEX REPLACE "/$" "" relative_source "${relative_source}")

add_library(meridian-flags INTERFACE)
target_include_directories(meridian-flags INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_definitions(meridian-flags INTERFACE
	_GNU_SOURCE
	MERIDIAN_VERSION="${PROJECT_VERSION}")
target_compile_options(meridian-flags INTERFACE
	-Wall -Wextra $<$<BOOL:${MERIDIAN_WERROR}>:-Werror> -Wshadow -Wswitch-enum -Wconversion -Wmissing-prototypes
	-Wstrict-prototypes -Wvla -Wformat=2 -Wcast-qual -Wundef -Wpointer-arith
	-Wno-sign-conversion
	$<$<NOT:$<BOOL:$<TARGET_PROPERTY:MERIDIAN_TEST>>>:-Wnull-dereference>
	-fno-omit-frame-pointer -fno-strict-overflow
	-fsigned-char # as on x86-64, where the tests run
	-fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=
	$<$<BOOL:${relative_source}>:-fmacro-prefix-map=${relative_source}/=>)

if(MERIDIAN_SLOW_CHECKS)
	target_compile_definitions(meridian-flags INTERFACE MERIDIAN_SLOW_CHECKS=1)
endif()

if(MERIDIAN_SANITIZE)
	target_compile_options(meridian-flags INTERFACE
		-fsanitize=${MERIDIAN_SANITIZE} -fno-sanitize-recover=all
		-ftrivial-auto-var-init=pattern # an uninitialized pointer then fails on every machine
		$<$<BOOL:$<TARGET_PROPERTY:MERIDIAN_TEST>>:-fno-sanitize=undefined>) # a quarter of a test's compile time
	target_link_options(meridian-flags INTERFACE -fsanitize=${MERIDIAN_SANITIZE})
	# As a PIE, a sanitized program would apply 250,000 or more relocations at every start.
	target_link_options(meridian-flags INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
	# gold links the several hundred test programs in less than half the time of the default linker.
	find_program(GOLD ld.gold)
	if(GOLD AND NOT MERIDIAN_FUZZ)
		target_link_options(meridian-flags INTERFACE -fuse-ld=gold)
	endif()
endif()

if(MERIDIAN_FUZZ)
	target_compile_options(meridian-flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# Copies that are short, but how short is seen at run time: gcc's own way, `rep movs`, takes some thirty cycles to begin.
include(CheckCCompilerFlag)
set(copies -mmemcpy-strategy=unrolled_loop:64:noalign,libcall:-1:noalign)
set(clears -mmemset-strategy=unrolled_loop:256:noalign,libcall:-1:noalign)
check_c_compiler_flag("${copies} ${clears}" MERIDIAN_HAS_COPY_STRATEGY)
if(MERIDIAN_HAS_COPY_STRATEGY)
	target_compile_options(meridian-flags INTERFACE $<$<CONFIG:Release>:${copies}> $<$<CONFIG:Release>:${clears}>)
endif()

if(MERIDIAN_HARDEN)
	target_compile_definitions(meridian-flags INTERFACE _FORTIFY_SOURCE=2)
	target_compile_options(meridian-flags INTERFACE -fstack-protector-strong)
	if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
		target_compile_options(meridian-flags INTERFACE -fcf-protection)
	elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
		target_compile_options(meridian-flags INTERFACE -mbranch-protection=standard)
	endif()
	target_link_options(meridian-flags INTERFACE -Wl,-z,relro,-z,now -pie)
	set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
	# With link-time optimisation and DWARF 5, Debian 12's addr2line prints <artificial> for some file names.
	target_link_options(meridian-flags INTERFACE -gdwarf-4)
endif()

# meridian_library(NAME [SOURCE...]): a static library of every C file in the subdirectories of the
# current directory, except those named. A program's main.c is not in a subdirectory.
function(meridian_library name)
	file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
	list(REMOVE_ITEM sources main.c ${ARGN})
	add_library(${name} STATIC ${sources})
endfunction()
