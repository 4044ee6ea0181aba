/**
 * The load of caches over a connection: nine reads to one write, of 100 bytes each, over 10,000
 * keys that are all there.
 */
import type { LoadOperations } from './load.ts'
import { promiseLoad } from './load.ts'
import { PAYLOAD } from './payload.ts'

const KEYS = Array.from({ length: 10_000 }, (_, n) => `bench:${n}`)
const OPERATIONS_TO_A_WRITE = 10
/** Filling the cache goes in groups: clients limit what may wait for answers. */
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
