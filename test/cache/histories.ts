/**
 * Runs a cluster of caches under load, with faults derived from a seed: lost messages, partitions,
 * restarts and clock skew. It records every result that applications see from strong operations. At
 * the end, after all faults have healed, it also records what each node holds.
 */

import { isNewer } from '../../src/cache/server/copies/copy.ts'
import { keyText } from '../../src/cache/server/keys.ts'
import { createSeededRandom } from '../../src/core/base/index.ts'
import { keysOutOfOrder, type RecordedOperation } from '../support/linearizability.ts'
import { type SimulatedCachesOptions, simulateCaches } from '../support/simulated-caches.ts'

export interface HistoryOptions extends Pick<SimulatedCachesOptions, 'homesBelieveAll'> {
  readonly seed: number
  readonly operations?: number
}

const EVENTUAL = 6
const STRONG = 3
const LONG_MS = 35 * 60_000
const HEALED_MS = 6 * 60_000

/** Runs one history and returns the violations found. The list is empty if there are none. */
export async function faultsOf({
  operations = 250,
  seed,
  ...options
}: HistoryOptions): Promise<string[]> {
  const random = createSeededRandom(`load ${seed}`, () => 0)
  const size = 3 + random.int(3)
  const caches = simulateCaches({ nodes: size, seed, loss: random.next() * 0.1, ...options })
  const { time } = caches
  const history: RecordedOperation[] = []
  const hasRestarts = random.next() < 0.5
  for (let index = 0; index < size; index++) caches.skew(index, (random.next() - 0.5) * 20)
  /** The newest written version of each key that no strong operation changes. */
  const newest = new Map<
    string,
    NonNullable<ReturnType<ReturnType<typeof caches.node>['copies']['peek']>>
  >()

  async function act(index: number, number: number): Promise<void> {
    const { cache, copies } = caches.node(index)
    const isStrong = random.next() < 0.5
    const key = {
      namespace: isStrong ? 'strong' : 'eventual',
      identifier: `${random.int(isStrong ? STRONG : EVENTUAL)}`,
    }
    const kind = random.pick(['put', 'put', 'get', 'get', 'get', 'delete'] as const)
    const text = keyText({ ...key, version: 'v1.0.0' })
    if (!isStrong) {
      if (kind === 'get') return void (await cache.get(key, { timeoutMs: 500 }))
      // Asking other nodes first whether there is anything to delete would take time, during which
      // this node might be partitioned.
      await (kind === 'put' ? cache.put(key, `${number}`) : cache.delete(key, { timeoutMs: 500 }))
      const written = copies.peek(text)
      const known = newest.get(text)
      if (written !== undefined && (known === undefined || isNewer(written, known, time.clock)))
        newest.set(text, written)
      return
    }
    // A caller on a node that crashes gets no reply, but its operation may still have taken effect.
    const value = kind === 'put' ? `${number}` : null
    const startMs = time.clock.monotonic()
    const place =
      history.push({
        key: text,
        kind: kind === 'get' ? 'read' : 'write',
        value,
        startMs,
        endMs: Number.POSITIVE_INFINITY,
      }) - 1
    const strong = { consistency: 'strong', timeoutMs: 500 } as const
    try {
      let found: unknown = value
      if (kind === 'put') await cache.put(key, value, strong)
      else if (kind === 'delete') await cache.delete(key, strong)
      else found = await cache.get(key, strong)
      const recorded = history[place] as RecordedOperation
      history[place] = {
        ...recorded,
        value: (found as string | undefined) ?? null,
        endMs: time.clock.monotonic(),
      }
    } catch {
      // The failed operation stays open in the history, because it may take effect at any later
      // time.
    }
  }

  function disturb(): void {
    const chance = random.next()
    const one = random.int(size)
    if (chance < 0.35) caches.heal()
    else if (chance < 0.8)
      caches.partition(
        random.sample(
          Array.from({ length: size }, (_, index) => index),
          1 + random.int(size - 1),
        ),
      )
    else if (!caches.isUp(one)) caches.start(one)
    else if (hasRestarts) {
      caches.crash(one)
      if (random.next() < 0.7) caches.start(one)
    }
  }

  const running: Promise<void>[] = []
  // In a long run, some nodes stay partitioned for longer than the other nodes remember deletions.
  const isLong = random.next() < 0.3
  for (let number = 0; number < operations; number++) {
    if (isLong && number === Math.floor(operations * 0.8))
      caches.partition(
        random.sample(
          Array.from({ length: size }, (_, index) => index),
          1 + random.int(Math.floor(size / 2)),
        ),
      )
    const index = random.int(size)
    if (caches.isUp(index)) running.push(act(index, number))
    if (random.next() < 0.08 && !(isLong && number >= operations * 0.8)) disturb()
    await time.advance(random.next() < 0.02 ? random.int(60_000) : random.int(100))
  }
  if (isLong) await time.advance(LONG_MS)
  caches.heal()
  for (let index = 0; index < size; index++) if (!caches.isUp(index)) caches.start(index)
  await time.advance(HEALED_MS)
  await Promise.race([Promise.all(running), time.advance(1_000)])

  const faults = keysOutOfOrder(history).map(
    (key) => `the strong operations on ${key} have no order`,
  )
  for (const text of new Set(
    Array.from({ length: size }, (_, index) =>
      [...caches.node(index).copies.all()].map(({ key }) => keyText(key)),
    ).flat(),
  )) {
    const held = Array.from({ length: size }, (_, index) =>
      caches.node(index).copies.peek(text),
    ).filter((copy) => copy?.value !== undefined)
    const values = new Set(held.map((copy) => `${copy?.value?.text} of ${copy?.writtenAt}`))
    if (values.size > 1) faults.push(`${text} differs: ${[...values].join(', ')}`)
    const last = newest.get(text)
    // If a node crashes or is unreachable for too long, writes that only this node knew about may
    // be lost.
    if (
      last?.value === undefined &&
      last !== undefined &&
      held.length > 0 &&
      !hasRestarts &&
      !isLong
    )
      faults.push(`${text} was deleted, and is back`)
  }
  return faults
}
