import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  type Deployment,
  isCurrent,
  readRecord,
  recordAfter,
  SILENCE_MS,
  triggersIn,
} from './deployment-record.ts'

function deployment(at: number): Deployment {
  const triggers = [`own-${at}`, 'shared'].map((event) => ({ event, key: `key${at}`, starts: {} }))
  return { key: `${at}`, application: 'shop', triggers: JSON.stringify(triggers) }
}

describe('the record of deployments', () => {
  it('keeps the triggers of the deployment that the scheduler has called last, and stays small', async () => {
    const call = fc.record({ at: fc.nat(300), isScheduled: fc.boolean(), afterMs: fc.nat(200_000) })
    await fc.assert(
      fc.property(fc.array(call, { maxLength: 400, size: 'max' }), (calls) => {
        let [record, beganMs, current] = [readRecord(undefined), 0, deployment(0)]
        for (const { afterMs, at, isScheduled } of [
          { at: 0, afterMs: 0, isScheduled: true },
          ...calls,
        ]) {
          beganMs += afterMs
          record = recordAfter(record, deployment(at), { beganMs, isScheduled })
          if (isScheduled) current = deployment(at)
          expect(triggersIn(record)).toContain(`"shared","key":"key${current.key}"`)
          expect(triggersIn(record)).toContain(`"own-${current.key}"`)
        }
        expect(record.live.length).toBeLessThanOrEqual(9)
        expect(record.replaced.length).toBeLessThanOrEqual(200)
      }),
      { numRuns: 20 },
    )
  })

  it("lets no call of one application replace or push out another's deployments", async () => {
    const call = fc.record({ at: fc.nat(12), isScheduled: fc.boolean(), isSetUp: fc.boolean() })
    const calls = fc.array(fc.tuple(fc.constantFrom('shop', 'blog'), call, fc.nat(40_000_000)))
    await fc.assert(
      fc.property(calls, (all) => {
        let [record, beganMs] = [readRecord(undefined), 0]
        for (const [application, { at, ...how }, afterMs] of all) {
          beganMs += afterMs
          const caller = { ...deployment(at), application, key: `${application} ${at}` }
          const isOther = (key: string) => !key.startsWith(application)
          const [before, after] = [record, recordAfter(record, caller, { ...how, beganMs })]
          expect(after.replaced.filter(isOther)).toEqual(before.replaced.filter(isOther))
          const others = before.live.filter(({ key }) => isOther(key))
          if (others.some((one) => beganMs - (one.scheduledMs ?? one.seenMs) <= SILENCE_MS))
            expect(after.live.filter(({ key }) => isOther(key))).toEqual(others)
          record = after
        }
      }),
    )
  })

  it('does not forget an application without a scheduler while it works', () => {
    const blog = { ...deployment(2), application: 'blog' }
    let record = readRecord(undefined)
    for (let beganMs = 0; beganMs < 2 * SILENCE_MS; beganMs += 600_000) {
      record = recordAfter(record, blog, { beganMs, isScheduled: false })
      record = recordAfter(record, deployment(1), { beganMs, isScheduled: true })
      expect(record.live).toHaveLength(2)
    }
  })

  it('leaves the triggers of a stored entry with hasLeases to its leases', () => {
    const stored = { ...deployment(1), seenMs: 0, scheduledMs: 0, hasLeases: true }
    const record = readRecord(JSON.stringify({ live: [stored], replaced: [] }))
    expect(triggersIn(record)).toBeUndefined()
    const next = recordAfter(record, deployment(2), { beganMs: 1, isScheduled: false })
    expect(triggersIn(next)).toBe(deployment(2).triggers)
  })

  it('takes a slow call of the scheduler for no rollback', () => {
    const [old, next] = [deployment(1), deployment(2)]
    let record = recordAfter(readRecord(undefined), old, { beganMs: 0, isScheduled: true })
    record = recordAfter(record, next, { beganMs: 120_000, isScheduled: true })
    record = recordAfter(record, old, { beganMs: 60_000, isScheduled: true })
    expect([isCurrent(record, old), isCurrent(record, next)]).toEqual([false, true])
  })
})
