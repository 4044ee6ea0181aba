/**
 * Gets the HTTP server factories of Node.js without an `import` of their modules. An `import` reads
 * every export, and that loads the lazy ones, including an HTTP and WebSocket client that nothing
 * here uses. The client would add 4 MB to each node.
 */
export const { createServer: createHttpServer } = process.getBuiltinModule('node:http')
export const { createServer: createHttpsServer } = process.getBuiltinModule('node:https')
