/**
 * The workload for a cache behind a connection: nine reads for every write, with values of 100
 * bytes, over 10,000 keys that are all present.
 */
import type { LoadOperations } from './load.ts'
import { promiseLoad } from './load.ts'
import { PAYLOAD } from './payload.ts'

const KEYS = Array.from({ length: 10_000 }, (_, n) => `bench:${n}`)
const OPERATIONS_TO_A_WRITE = 10
/**
 * The cache is filled in groups of this size, because clients limit the number of pending requests.
 */
const GROUP = 1_000

export interface RemoteCache {
  get(key: string): Promise<unknown>
  put(key: string, value: string): Promise<unknown>
}

export async function cacheLoad({ get, put }: RemoteCache): Promise<LoadOperations> {
  for (let done = 0; done < KEYS.length; done += GROUP) {
    await Promise.all(KEYS.slice(done, done + GROUP).map((key) => put(key, PAYLOAD)))
  }
  if ((await get(KEYS[0] as string)) !== PAYLOAD)
    throw new Error('the cache does not return what was stored')
  let count = 0
  return promiseLoad(() => {
    const key = KEYS[(count * 7) % KEYS.length] as string
    return ++count % OPERATIONS_TO_A_WRITE === 0 ? put(key, PAYLOAD) : get(key)
  })
}
