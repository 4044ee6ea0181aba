/** An MPREG node with an in-memory cache. */
import { createNode } from '../../src/node/app/index.ts'
import { serveRole } from '../role.ts'

const node = await createNode({
  host: '127.0.0.1',
  port: 0,
  enableDefaultCache: true,
  monitoringEnabled: false,
  logLevel: 'ERROR',
})
node.register('bench.echo', (text: string) => text)
/** This function receives the same amount of data as the cache, but stores nothing. */
node.register('bench.length', (text: string) => text.length)
await node.start()
const operations = { url: () => node.url }
export type CacheNode = typeof operations
serveRole(operations)
