# proto: generates C from the protobuf schemas of gossip, dnstap and OTLP.
set(generated)
file(GLOB schemas CONFIGURE_DEPENDS *.proto)
foreach(schema ${schemas})
	cmake_path(GET schema STEM name)
	set(made ${CMAKE_CURRENT_BINARY_DIR}/${name}.pb-c.c ${CMAKE_CURRENT_BINARY_DIR}/${name}.pb-c.h)
	add_custom_command(
		OUTPUT ${made}
		COMMAND ${PROTOC_C} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}
			--c_out=${CMAKE_CURRENT_BINARY_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
		DEPENDS ${name}.proto
		VERBATIM)
	list(APPEND generated ${made})
endforeach()

add_library(proto STATIC ${generated})
target_link_libraries(proto PUBLIC meridian-flags PkgConfig::PROTOBUFC)
# Warnings are off for generated code.
target_compile_options(proto PRIVATE -w)
# Generated headers are included relative to the build root, like others to the source root.
target_include_directories(proto SYSTEM PUBLIC ${CMAKE_BINARY_DIR})
