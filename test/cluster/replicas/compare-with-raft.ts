/** Gives the same random commands to PostgreSQL and to the state machine of a Raft group. */
import { randomUUID } from 'node:crypto'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import { DatabaseRequests } from '../../../src/coordination/server/database/database-requests.ts'
import { CoordinationMachine } from '../../../src/coordination/server/state-machine.ts'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'

export const PATIENT_MS = 60_000

export async function compareWithRaft(
  url: string,
  runs: { numRuns: number; seed: number },
): Promise<void> {
  const [name, holder] = [fc.constantFrom('a', 'b'), fc.constantFrom('p', 'q', 'r', 's')]
  const key = fc.constantFrom('a', 'a/b', 'a\uffff', 'a😀', 'b', '€'.repeat(1_024))
  const value = fc.constantFrom(null, '1.0', '"\\u0000"', 'null')
  const writes = fc.uniqueArray(fc.record({ key, value }), { selector: (one) => one.key })
  const command = fc.oneof(
    fc.record({ op: fc.constant('acquire'), name, holder, holders: fc.constantFrom(1, 2) }),
    fc.record({ op: fc.constant('release'), name, holder }),
    fc.record({ op: fc.constant('write'), id: fc.nat(20).map(String), writes }),
  )
  const bare = (items: readonly { key: string; value: string | null }[] = []) =>
    items.map((item) => [item.key, item.value])
  const order = (places: readonly { holder: string; token: number }[] = []) =>
    places.map((place) => [place.holder, place.token > 0])
  const property = fc.property(fc.array(command, { minLength: 30 }), async (commands) => {
    await using cluster = openRequests(url)
    const [{ ask }, model] = [cluster, new CoordinationMachine()]
    for (const given of commands) {
      const one = { ...given, expected: [], info: '', leaseMs: 600_000, waitMs: 0 }
      model.apply(JSON.stringify([one]), 0)
      await ask({ ...one, ask: one.op } as never, PATIENT_MS)
      if (!('name' in one)) continue
      const lock = await ask({ ask: 'lock', name: one.name }, PATIENT_MS)
      expect(order(lock?.places)).toEqual(order(model.locks.get(one.name)?.places))
    }
    for (const prefix of ['', 'a', 'a/']) {
      const { values } = await ask({ ask: 'list', prefix, after: '' }, PATIENT_MS)
      expect(bare(values)).toEqual(bare(model.keyValues.list(prefix)))
      const { changes } = await ask({ ask: 'watch', prefix, after: 0, waitMs: 0 }, PATIENT_MS)
      expect(bare(changes)).toEqual(bare(model.keyValues.changesAfter(0, prefix, 1e9)?.items))
    }
  })
  await fc.assert(property, runs)
}

/** Returns the requests of a new cluster, without a node. */
export function openRequests(url: string) {
  const storage = openPostgresStorage({ url, cluster: randomUUID(), node: 'n' })
  const requests = new DatabaseRequests(createRealEnv({ log: silentLog }), () => storage, undefined)
  return {
    ask: requests.ask,
    [Symbol.asyncDispose]() {
      requests.stop()
      return storage.close()
    },
  }
}
