import { describe, expect, it } from 'vitest'
import { keysOutOfOrder, type RecordedOperation } from '../support/linearizability.ts'
import { faultsOf } from './histories.ts'

const operation = (
  kind: 'write' | 'read',
  value: string | null,
  startMs: number,
  endMs: number,
): RecordedOperation => ({
  key: 'k',
  kind,
  value,
  startMs,
  endMs,
})

describe('histories of a cache cluster', () => {
  it.each([1, 2, 3, 4, 5, 6])(
    'are linearizable and end with identical replicas (seed %i)',
    async (seed) => {
      expect(await faultsOf({ seed })).toEqual([])
    },
  )

  it('expose a home node that trusts the copies of other nodes after its restart', async () => {
    const found: string[] = []
    // One of the first seeds exposes the fault. If the order of events changes, a later seed will.
    for (let seed = 13; seed <= 200 && found.length === 0; seed++)
      found.push(...(await faultsOf({ seed, homesBelieveAll: true })))
    expect(found[0]).toMatch(/^the strong operations on .* have no order$/)
  })

  it('are checked against the start and end times of their operations', () => {
    const written = [operation('write', 'a', 0, 1), operation('write', 'b', 2, 3)]
    expect(keysOutOfOrder([...written, operation('read', 'b', 4, 5)])).toEqual([])
    expect(keysOutOfOrder([...written, operation('read', 'a', 4, 5)])).toEqual(['k'])
    expect(keysOutOfOrder([...written, operation('read', null, 4, 5)])).toEqual([])
    // A write that got no reply may take effect at any later time.
    expect(
      keysOutOfOrder([
        operation('write', 'a', 0, Number.POSITIVE_INFINITY),
        written[1] as RecordedOperation,
        operation('read', 'a', 4, 5),
      ]),
    ).toEqual([])
    expect(
      keysOutOfOrder([...written, operation('read', 'a', 2, 5), operation('read', 'b', 2, 5)]),
    ).toEqual([])
    expect(
      keysOutOfOrder([...written, operation('read', 'b', 2, 3), operation('read', 'a', 4, 5)]),
    ).toEqual(['k'])
  })
})
