/** Operations that report how much memory a process holds. */
import { setTimeout as sleep } from 'node:timers/promises'

export const memoryOperations = {
  /**
   * Returns the resident set size in bytes. With `collect`, it first runs garbage collection (which
   * needs `--expose-gc`) and waits for the freed pages to return to the operating system.
   */
  async residentBytes({ collect }: { readonly collect: boolean }): Promise<number> {
    if (collect) await settle()
    return process.memoryUsage.rss()
  },
  /**
   * Returns the bytes that remain after garbage collection (which needs `--expose-gc`): the heap
   * plus the buffers outside it.
   */
  async reachableBytes(): Promise<number> {
    await settle()
    const { external, heapUsed } = process.memoryUsage()
    return heapUsed + external
  },
}

/** Collects the garbage that the most recent turns of the event loop have released. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 4; i++) {
    globalThis.gc?.()
    await sleep(50)
  }
}
