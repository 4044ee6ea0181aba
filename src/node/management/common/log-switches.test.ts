import { describe, expect, it } from 'vitest'
import type { ActionOrder } from '../../../cluster/contract/index.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createLog } from '../../../core/telemetry/index.ts'
import { logActions } from '../actions/log-actions.ts'
import { LogSwitches } from './log-switches.ts'

const MINUTE_MS = 60_000

function changeable() {
  const env = createVirtualEnv({ seed: 1 })
  const log = createLog({
    clock: env.clock,
    level: 'WARNING',
    debugScopes: ['goodbye'],
    sink: () => {},
  })
  const switches = new LogSwitches(log, env)
  const act = (name: string, input: object = {}) =>
    logActions
      .find((action) => action.name === name)
      ?.run({ log: switches }, { name: 'oak', input } as ActionOrder<Record<string, unknown>>)
  const state = () => {
    const { debugScopes, level } = log.snapshot()
    return [level, ...debugScopes]
  }
  return { act, env, state, switches }
}

describe('a temporary change of log settings', () => {
  it('expires after ten minutes unless another duration is given', async () => {
    const { act, env, state, switches } = changeable()
    const done = await act('log')
    expect(done).toMatchObject({
      summary: 'oak logs lines from DEBUG on, and DEBUG lines of goodbye for 10 minutes',
      details: { level: 'DEBUG', until: env.clock.wall() + 600 },
    })
    await env.advance(10 * MINUTE_MS - 1)
    expect(state()).toEqual(['DEBUG', 'goodbye'])
    await env.advance(1)
    expect([...state(), switches.until]).toEqual(['WARNING', 'goodbye', null])
    await act('log', { scopes: ['fabric.gossip'], minutes: 1 })
    expect(state()).toEqual(['WARNING', 'fabric.gossip'])
    await env.advance(MINUTE_MS)
    expect(state()).toEqual(['WARNING', 'goodbye'])
  })

  it('can be ended early, but only once', async () => {
    const { act, env, state } = changeable()
    await act('log', { level: 'TRACE' })
    expect(await act('restore-log')).toMatchObject({
      summary: 'oak logs lines from WARNING on, and DEBUG lines of goodbye again',
    })
    expect(state()).toEqual(['WARNING', 'goodbye'])
    expect(await act('restore-log')).toMatchObject({ status: 'unchanged' })
    await env.advance(10 * MINUTE_MS)
    expect(state()).toEqual(['WARNING', 'goodbye'])
  })

  it('restores the state from before the first change when a second one follows', async () => {
    const { act, env, state } = changeable()
    await act('log', { level: 'DEBUG', scopes: ['fabric.sync'] })
    await env.advance(9 * MINUTE_MS)
    await act('log', { level: 'TRACE' })
    await env.advance(9 * MINUTE_MS)
    expect(state()).toEqual(['TRACE', 'fabric.sync'])
    await env.advance(MINUTE_MS)
    expect(state()).toEqual(['WARNING', 'goodbye'])
  })

  it('does not revert settings that were changed permanently in the meantime', async () => {
    const { act, env, state, switches } = changeable()
    await act('log', { level: 'DEBUG', scopes: ['fabric.sync'] })
    switches.change({ level: 'INFO' })
    expect(state()).toEqual(['INFO', 'fabric.sync'])
    await env.advance(10 * MINUTE_MS)
    expect(state()).toEqual(['INFO', 'goodbye'])
  })

  it('is refused for a component that does not exist', () => {
    const { act, state } = changeable()
    expect(() => act('log', { scopes: ['fabric.gosip'] })).toThrow('did you mean "fabric.gossip"')
    expect(state()).toEqual(['WARNING', 'goodbye'])
  })
})
