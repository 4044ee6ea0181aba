/**
 * Helpers shared by the tests of the migration guides. They start the servers that a guide needs,
 * and check its "before" and "after" programs.
 */
import { expect } from 'vitest'
import { createNode } from '../../src/index.ts'
import type { PageProject } from './page-project.ts'

export const [NODE_PORT, REDIS_PORT, NATS_PORT] = [7400, 6379, 4222]

/** Starts a Redis server and returns its URL. */
export async function startRedis(project: PageProject): Promise<string> {
  const port = `${project.port(REDIS_PORT)}`
  const redis = project.start('redis-server', '--bind', '127.0.0.1', '--port', port, '--save', '')
  await redis.printed(/Ready to accept connections/)
  return `redis://127.0.0.1:${port}`
}

/** Starts a NATS server and returns its address. */
export async function startNats(project: PageProject): Promise<string> {
  const port = project.port(NATS_PORT)
  const nats = project.start('sh', '-c', `exec nats-server --addr 127.0.0.1 --port ${port} 2>&1`)
  await nats.printed(/Server is ready/)
  return `127.0.0.1:${port}`
}

/** Starts the node that a guide tells the reader to start with `mpreg server start`. */
export async function startNode(project: PageProject) {
  const node = await createNode({
    port: project.port(NODE_PORT),
    enableDefaultCache: true,
    enableDefaultQueue: true,
    monitoringEnabled: false,
    logLevel: 'ERROR',
  })
  await node.start()
  return node
}

export async function expectSameOutput(project: PageProject, before = 'before.mts'): Promise<void> {
  expect(await project.run('node', before)).toBe(project.block('output'))
  expect(await project.run('node', 'after.mts')).toBe(project.block('output'))
}

export async function startBridge(project: PageProject, file = 'bridge.mts') {
  const bridge = project.start('node', file)
  await bridge.printed(/the bridge runs/)
  return bridge
}
