/** An MPREG client that reads and writes the cache of a node. */
import { connect } from '../../src/client-node.ts'
import { cacheLoad } from '../cache-load.ts'
import { roleInput, serveRole } from '../role.ts'

const { cache } = await connect(roleInput<{ readonly url: string }>().url)
serveRole(
  await cacheLoad({ get: (key) => cache.get(key), put: (key, value) => cache.put(key, value) }),
)
