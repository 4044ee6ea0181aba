import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import type { ChainedRecord, RecordSeal } from '../../core/storage/index.ts'
import { createHourSeals } from './hour-seals.ts'

const HOUR = 3_600

function sealing(times: readonly number[]) {
  const env = createVirtualEnv({ seed: 1 })
  const records = times.map(
    (at, index): ChainedRecord => ({ no: index + 1, after: '', hash: `hash-${index}`, at }),
  )
  const kept = new Map<string, string>()
  const sealed: (readonly [number, number])[] = []
  let isFull = false
  const seals = createHourSeals({
    env,
    ledger: {
      async record(data) {
        if (isFull) throw new Error('the disk is full')
        sealed.push((data as RecordSeal).sealed_records)
      },
    },
    files: {
      async *read() {
        yield* records.toReversed()
      },
    },
    keys: {
      get: async (_namespace: string, key: string) => kept.get(key),
      put: async (_namespace: string, key: string, value: string) => void kept.set(key, value),
    },
  })
  const add = (at: number): void => {
    records.push({ no: records.length + 1, after: '', hash: `hash-${records.length}`, at })
    seals.noted()
  }
  return { add, env, sealed, seals, fill: (full: boolean) => (isFull = full) }
}

describe('the seals of the audit log', () => {
  it('are created once per hour and cover every record, even after the clock was wrong', async () => {
    const { add, env, sealed, seals } = sealing([
      10,
      20,
      HOUR + 1,
      90 * HOUR,
      2 * HOUR,
      2 * HOUR + 1,
    ])
    await env.advance(1)
    expect(sealed).toEqual([
      [1, 2],
      [3, 3],
      [4, 4],
      [5, 6],
    ])
    add(2 * HOUR + 2)
    await env.advance(2 * HOUR * 1000)
    expect(sealed.slice(4)).toEqual([[7, 7]])
    seals.stop()
  })

  it('are retried if the ledger cannot be written, and leave no timer when the node stops', async () => {
    const { add, env, fill, sealed, seals } = sealing([])
    fill(true)
    add(10)
    await env.advance(2 * HOUR * 1000)
    expect(sealed).toEqual([])
    fill(false)
    await env.advance(HOUR * 1000)
    expect(sealed).toEqual([[1, 1]])
    seals.stop()
    seals.noted()
    expect(env.pendingTimers).toBe(0)
  })
})
