/**
 * A test environment whose clock is set manually, and which can generate the ids of a recording.
 */
import { type Clock, createSeededRandom, type Env, type Random } from '../../src/core/base/index.ts'

export interface LedgerWorld extends Pick<Env, 'clock' | 'random'> {
  /** The current time in Unix seconds. It does not advance until it is set again. */
  now: number
  /** The UUIDs to generate next, in order. Once they are used up, random ones are generated. */
  readonly ids: string[]
}

export function createLedgerWorld(now = 1_700_000_000.5): LedgerWorld {
  const ids: string[] = []
  const seeded = createSeededRandom(1, () => world.now * 1000)
  const random: Random = {
    ...seeded,
    bytes: (count) =>
      count === 16 && ids.length > 0
        ? Buffer.from((ids.shift() as string).replaceAll('-', ''), 'hex')
        : seeded.bytes(count),
  }
  const clock: Clock = { wall: () => world.now, monotonic: () => world.now * 1000 }
  const world: LedgerWorld = { now, ids, clock, random }
  return world
}
