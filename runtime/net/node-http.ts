/** Node's `http`. An `import` of it evaluates every export, which loads a WebSocket client: a tenth of a server's start. */

export const { createServer, request } = process.getBuiltinModule("node:http");
