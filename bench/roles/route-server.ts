/** An application with one HTTP route, beside a node that measures its routes or does not. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { fastify } from 'fastify'
import { createBenchNode, type NodeVariant } from '../node.ts'
import { PAYLOAD } from '../payload.ts'
import { roleInput, serveRole } from '../role.ts'

const FRAMEWORKS = {
  plain: async () => (_request, response) => response.end(PAYLOAD),
  express: async () => express().get('/orders/:id', (_request, response) => response.send(PAYLOAD)),
  async fastify() {
    const app = fastify().get('/orders/:id', async () => PAYLOAD)
    await app.ready()
    return app.routing
  },
} satisfies Record<string, () => Promise<RequestListener>>

export interface RouteServerInput extends NodeVariant {
  readonly framework: keyof typeof FRAMEWORKS
  readonly detectRoutes: boolean
}

const { detectRoutes, framework, ...variant } = roleInput<RouteServerInput>()
const node = await createBenchNode({ detectRoutes }, variant)
await node.start()
const server = createServer(await FRAMEWORKS[framework]())
await once(server.listen(0, '127.0.0.1'), 'listening')

const operations = { port: () => (server.address() as AddressInfo).port }
export type RouteServer = typeof operations
serveRole(operations)
