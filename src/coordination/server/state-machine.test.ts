import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Locks } from './locks/locks.ts'
import { type Command, CoordinationMachine, type Result } from './state-machine.ts'

const name = fc.constantFrom('nightly', 'reports')
const holder = fc.constantFrom('a', 'b', 'c')
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ op: fc.constant('acquire' as const), name, holder }) },
  { weight: 4, arbitrary: fc.record({ op: fc.constant('release' as const), name, holder }) },
  {
    weight: 1,
    arbitrary: fc.record({
      op: fc.constantFrom('snapshot' as const, 'new group' as const, 'survivor' as const),
    }),
  },
)

function apply(machine: CoordinationMachine, command: Command): Result {
  return machine.apply(JSON.stringify([command]), 1)[0] as Result
}

describe('the fencing tokens of a lock', () => {
  it('only increase, even when a group restarts from a backup or from its last surviving member', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        let machine = new CoordinationMachine()
        const greatest = new Map<string, number>()
        const holders = new Map<string, string>()
        for (const each of steps) {
          if (each.op === 'acquire')
            apply(machine, { ...each, holders: 1, info: '', leaseMs: 1_000 })
          else if (each.op === 'release') apply(machine, each)
          else {
            const next = new CoordinationMachine()
            if (each.op === 'new group') apply(next, { op: 'raise', above: machine.revision })
            else next.restore(machine.save())
            if (each.op === 'survivor') next.raise(next.revision)
            machine = next
          }
          for (const { name: lock, places } of machine.locks.all()) {
            for (const { holder: who, token } of places.filter(({ token: given }) => given > 0)) {
              const before = greatest.get(lock) ?? 0
              if (holders.get(lock) === who && before === token) continue
              expect(token).toBeGreaterThan(before)
              greatest.set(lock, token)
              holders.set(lock, who)
            }
          }
        }
      }),
    )
  })
})

describe('a write', () => {
  it('is applied once when it is repeated, even after a snapshot', () => {
    const write: Command = {
      op: 'write',
      id: 'w1',
      expected: [{ key: 'a', revision: 0 }],
      writes: [{ key: 'a', value: '1' }],
    }
    const machine = new CoordinationMachine()
    const first = apply(machine, write)
    expect(apply(machine, write)).toEqual(first)
    const other = new CoordinationMachine()
    other.restore(machine.save())
    expect(apply(other, write)).toEqual(first)
    expect(other.keyValues.get('a')?.revision).toBe(1)
  })
})

describe('a log in the interim format with one command per entry', () => {
  it('gives the same values, and locks with the same tokens', () => {
    const machine = new CoordinationMachine()
    const write = { op: 'write', id: 'w1', expected: [], writes: [{ key: 'a', value: '1' }] }
    const acquire = { op: 'acquire', name: 'nightly', holder: 'h', holders: 1, info: '' }
    // Entry 1 is the entry that the first leader appends.
    machine.apply(JSON.stringify(write), 2)
    machine.apply(JSON.stringify({ ...acquire, leaseMs: 1_000 }), 5)
    expect(machine.keyValues.get('a')?.revision).toBe(2)
    expect(machine.locks.placeOf('nightly', 'h')?.token).toBe(5)
    // Revisions in the current format continue after the old ones.
    expect(apply(machine, { op: 'raise', above: 0 })).toEqual({ revision: 6 })
  })
})

describe('the slots of locks', () => {
  it('are free again after they are released', () => {
    const locks = new Locks()
    const full = new Set<string>()
    for (let at = 0; at < 110_000; at++) {
      const place = { holder: `${at}`, info: '', leaseMs: 1_000 }
      if (locks.acquire('nightly', 1, place, 1) === 'full') full.add(place.holder)
      locks.release('nightly', place.holder, 1)
    }
    expect([...full]).toEqual([])
  })
})
