import { Server } from 'node:net'

/** On Bun, the class of HTTP servers does not extend that of `node:net`. */
export function isServer(value: unknown): value is Server {
  return value instanceof Server || value instanceof process.getBuiltinModule('node:http').Server
}
