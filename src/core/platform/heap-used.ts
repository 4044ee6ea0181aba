import { getHeapStatistics } from 'node:v8'
import { IS_NODE } from './runtime.ts'

/**
 * Returns the bytes in the heap, including garbage. Bun walks its whole heap for the statistics of
 * `node:v8`. On Node.js, `process.memoryUsage` is the slower one, and needs a free file descriptor.
 */
export function heapUsedBytes(): number {
  return IS_NODE ? getHeapStatistics().used_heap_size : process.memoryUsage().heapUsed
}
