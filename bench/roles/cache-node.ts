/** An MPREG node with an in-memory cache. */
import { createBenchNode } from '../node.ts'
import { serveRole } from '../role.ts'

const node = await createBenchNode({ enableDefaultCache: true })
node.register('bench.echo', (text: string) => text)
/** This function receives the same amount of data as the cache, but stores nothing. */
node.register('bench.length', (text: string) => text.length)
await node.start()
const operations = { url: () => node.url }
export type CacheNode = typeof operations
serveRole(operations)
