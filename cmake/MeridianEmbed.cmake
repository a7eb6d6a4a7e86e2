# Files that travel inside a program: pages, styles, scripts.

# meridian_embed(TARGET SYMBOL FILE): TARGET gets `const struct span SYMBOL`, the bytes of FILE.
# A NUL follows them, not counted. Whoever uses it says `extern const struct span SYMBOL;`.
function(meridian_embed target symbol file)
	get_filename_component(file ${file} ABSOLUTE)
	set(source ${CMAKE_CURRENT_BINARY_DIR}/embedded/${symbol}.c)
	add_custom_command(OUTPUT ${source}
		COMMAND ${CMAKE_COMMAND} -DSYMBOL=${symbol} -DFROM=${file} -DTO=${source}
			-P ${CMAKE_CURRENT_FUNCTION_LIST_FILE}
		DEPENDS ${file} ${CMAKE_CURRENT_FUNCTION_LIST_FILE}
		VERBATIM)
	target_sources(${target} PRIVATE ${source})
endfunction()

# Run as a script by the command above.
if(CMAKE_SCRIPT_MODE_FILE)
	file(READ ${FROM} hex HEX)
	string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
	file(WRITE ${TO} "#include \"core/base/span.h\"\n"
		"static const uint8_t bytes[] = { ${bytes}0 };\n"
		"const struct span ${SYMBOL} = { bytes, sizeof(bytes) - 1 };\n")
endif()
