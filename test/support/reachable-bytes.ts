import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void
// Reset the flag, because V8 rejects cached compiled code while its flags differ from those at
// start-up.
setFlagsFromString('--no-expose-gc')

/** The size of the heap after a full collection. */
export function reachableBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}
