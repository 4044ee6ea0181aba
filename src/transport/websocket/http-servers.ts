/**
 * The HTTP servers of Node.js, without an `import` of their modules. That reads everything they
 * export, and some of it is loaded only then: a client for HTTP and WebSockets that nothing here
 * uses would take 4 MB of each node.
 */
export const { createServer: createHttpServer } = process.getBuiltinModule('node:http')
export const { createServer: createHttpsServer } = process.getBuiltinModule('node:https')
