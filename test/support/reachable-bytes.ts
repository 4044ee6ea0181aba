import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void
// V8 rejects compiled code from the cache while its flags differ from those at the start.
setFlagsFromString('--no-expose-gc')

/** The size of the heap after a full collection. */
export function reachableBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}
