// SPDX-License-Identifier: Apache-2.0
// For each line, the body of an OTLP request in hex, a line of JSON: as OpenTelemetry's own schema reads it.
const { opentelemetry } = require("@opentelemetry/otlp-transformer/build/src/generated/root");
const Request = opentelemetry.proto.collector.trace.v1.ExportTraceServiceRequest;

require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const body = Buffer.from(line, "hex");
  const request = Request.decode(body);
  // A field that it does not know, or a string that is no UTF-8, would not come back.
  if (!body.equals(Request.encode(request).finish())) throw new Error("not all of it was understood");
  console.log(JSON.stringify(Request.toObject(request, { longs: String, enums: String, bytes: String })));
});
