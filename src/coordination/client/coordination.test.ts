import { describe, expect, it } from 'vitest'
import { loggingEnv, scriptedCalls, watch } from '../../../test/support/scripted-client.ts'
import type { Coordination } from '../../core/base/index.ts'
import { createClientCoordination } from './coordination.ts'

function setUp() {
  const { env } = loggingEnv()
  const node = scriptedCalls(env)
  return { env, node, shared: createClientCoordination(env, node.call) }
}

describe('shared values', () => {
  const written = { written: true, revision: 4 }

  it.each<[string, (shared: Coordination) => Promise<unknown>, object, unknown, unknown]>([
    ['kv_get', (shared) => shared.get('k'), { key: 'k' }, null, undefined],
    [
      'kv_set',
      (shared) => shared.set('k', 1, 3, 'me'),
      { key: 'k', value: 1, revision: 3, by: 'me' },
      written,
      4,
    ],
    [
      'kv_delete',
      (shared) => shared.delete('k'),
      { key: 'k' },
      { ...written, written: false },
      undefined,
    ],
  ])('call %s, which may be repeated only if it reads', async (fun, use, kwargs, answer, value) => {
    const { node, shared } = setUp()
    const outcome = watch(use(shared))
    await node.answer(fun, answer)
    expect(node.last(fun).options).toStrictEqual({ kwargs, idempotent: fun === 'kv_get' })
    expect(outcome).toStrictEqual({ value })
  })
})

describe('a lock', () => {
  it('is requested with durations in seconds', async () => {
    const { env, node, shared } = setUp()
    watch(shared.lock('l', { leaseSeconds: 6, timeoutMs: 2_000 }))
    await env.advance(0)
    expect(node.last('lock_acquire').kwargs).toMatchObject({
      name: 'l',
      lease_seconds: 6,
      wait_seconds: 2,
    })
  })
})
