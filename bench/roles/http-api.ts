/** An HTTP server that stands for a dependency of the application. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { PAYLOAD } from '../payload.ts'
import { serveRole } from '../role.ts'

const server = createServer((_request, response) => response.end(PAYLOAD))
await once(server.listen(0, '127.0.0.1'), 'listening')

const operations = { url: () => `http://127.0.0.1:${(server.address() as AddressInfo).port}/` }
export type HttpApi = typeof operations
serveRole(operations)
