// SPDX-License-Identifier: Apache-2.0
//
// A client that keeps its connection and sends two requests a second, with the library's defaults. For each request it
// prints the server's address, or the error.
//
//     node busy.js http|grpc HOST PORT
'use strict';
const http = require('http');
const grpc = require('@grpc/grpc-js');

const [kind, host, port] = process.argv.slice(2);
const same = (bytes) => bytes;

if (kind === 'http') {
	const agent = new http.Agent({ keepAlive: true });
	setInterval(() => http.get({ host, port, agent }, (response) => {
		console.log(response.statusCode === 200 ? response.socket.remoteAddress : response.statusCode);
		response.resume();
	}).on('error', (error) => console.log(error.message)), 500);
} else {
	const client = new grpc.Client(`${host}:${port}`, grpc.credentials.createInsecure());
	setInterval(() => {
		const call = client.makeUnaryRequest('/meridian.Play/Unary', same, same, Buffer.from('x'),
			(error) => console.log(error ? error.message : call.getPeer().split(':')[0]));
	}, 500);
}
