import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { DIAL_STATES_MAX } from './constants.ts'
import { DialStates, type FailedDial } from './dial-state.ts'

const peer = 'ws://127.0.0.1:9001'
const failure: FailedDial = {
  error: 'no answer',
  mesh: { targets: 9, connectedRatio: 1 },
  source: 'directory',
  absent: false,
}
const spread = 1.02075

function fresh() {
  const env = createVirtualEnv({ seed: 1 })
  const states = new DialStates(env.clock, 5)
  const waitSeconds = (nodeId = peer) =>
    ((states.get(nodeId)?.nextAttemptMs ?? Number.NaN) - env.clock.monotonic()) / 1000
  return { env, states, waitSeconds }
}

describe('the dial state of a peer', () => {
  it('doubles the back-off with each failure, and resets it on success', () => {
    const { states, waitSeconds } = fresh()
    states.failed(peer, failure)
    expect(waitSeconds()).toBeCloseTo((5 / 3) * spread, 6)
    states.failed(peer, failure)
    expect(waitSeconds()).toBeCloseTo((10 / 3) * spread, 6)
    states.attempted(peer)
    states.succeeded(peer)
    expect(states.get(peer)).toMatchObject({
      failures: 0,
      lastError: '',
      attemptsTotal: 1,
      successesTotal: 1,
    })
    expect(waitSeconds()).toBe(0)
  })

  it('backs off less for a configured peer until it has been reached once', () => {
    const { states, waitSeconds } = fresh()
    const hard = { ...failure, source: 'seed' as const, mesh: { targets: 9, connectedRatio: 0 } }
    states.failed(peer, hard)
    expect(waitSeconds()).toBeCloseTo(2.5 * spread, 6)
    states.succeeded(peer)
    states.failed(peer, hard)
    expect(waitSeconds()).toBeCloseTo(2.9167 * spread, 3)
  })

  it('backs off longer after a refusal, and reports the same refusal only once', () => {
    const { states, waitSeconds } = fresh()
    const refusal = { ...failure, error: 'cluster_id mismatch', refused: { instanceId: 'one' } }
    expect(states.failed(peer, refusal)).toBe(true)
    expect(waitSeconds()).toBeCloseTo((20 / 3) * spread, 6)
    expect(states.failed(peer, refusal)).toBe(false)
    expect(waitSeconds()).toBeCloseTo((40 / 3) * spread, 6)
    expect(states.failed(peer, { ...refusal, error: 'not in allowed foreign clusters list' })).toBe(
      true,
    )
    expect(states.snapshot()).toMatchObject({ peers: 1, failing: 1, refused: 1 })
  })

  it('clears a refusal when another process answers at the URL', () => {
    const { states, waitSeconds } = fresh()
    states.failed(peer, { ...failure, refused: { instanceId: 'one' } })
    states.seenInstance(peer, 'one')
    states.seenInstance(peer, '')
    expect(waitSeconds()).toBeGreaterThan(5)
    states.seenInstance(peer, 'two')
    expect(states.get(peer)).toMatchObject({ failures: 0, refusals: 0, refusedBy: undefined })
    expect(waitSeconds()).toBe(0)
  })

  it('attributes a refusal to the first process id that it learns', () => {
    const { states } = fresh()
    states.failed(peer, { ...failure, refused: { instanceId: '' } })
    states.seenInstance(peer, 'one')
    expect(states.get(peer)?.refusedBy).toBe('one')
    states.seenInstance(peer, 'two')
    expect(states.get(peer)?.refusedBy).toBeUndefined()
  })

  it('keeps an ordinary failure even if the process changes', () => {
    const { states } = fresh()
    states.failed(peer, failure)
    states.seenInstance(peer, 'two')
    expect(states.get(peer)?.failures).toBe(1)
  })

  it('clears its failures once the other node has dialled this one', () => {
    const { states } = fresh()
    states.failed(peer, failure)
    states.reached(peer)
    expect(states.get(peer)).toMatchObject({ failures: 0, lastError: '' })
  })

  it('is transferred from an alias URL to the node id that it resolves to', () => {
    const { states } = fresh()
    states.failed('ws://localhost:9001', failure)
    states.rename('ws://localhost:9001', peer)
    expect(states.get('ws://localhost:9001')).toBeUndefined()
    expect(states.get(peer)?.failures).toBe(1)
  })

  it('is dropped together with its candidate, and the table is bounded', () => {
    const { states } = fresh()
    for (let i = 0; i < DIAL_STATES_MAX + 5; i++) states.attempted(`ws://n${i}`)
    expect(states.snapshot()).toMatchObject({ peers: DIAL_STATES_MAX, evicted_total: 5 })
    states.retain((nodeId) => nodeId === 'ws://n100')
    expect(states.snapshot().peers).toBe(1)
  })
})
