import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Copy } from '../copies/copy.ts'
import { Leases } from './leases.ts'
import type { LeaseAnswer } from './outcome.ts'

const key = { namespace: 'users', identifier: '17', version: 'v1.0.0', tags: [] }
const freshness = { ttlSeconds: 60, staleSeconds: 0, missSeconds: 0 }

describe('the lease of a key', () => {
  it('is granted again when the entry has changed, and the earlier load is not shared with later callers', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const leases = new Leases({ env, find: async () => undefined, isGone: () => false })
    const answers: Record<string, LeaseAnswer> = {}
    const ask = async (asker: string, changedAt: number) => {
      void leases.ask({ key, asker, freshness, changedAt }).then((answer) => {
        answers[asker] = answer
      })
      await env.advance(1)
    }
    const leaseOf = (asker: string) => (answers[asker] as { readonly lease: string }).lease
    const text = 'users:17:v1.0.0'
    const outcomeOf = (writer: string) => ({ copy: { writer } as Copy, isKept: true })
    await ask('a', 100.5)
    await ask('b', 100.5)
    expect(Object.keys(answers)).toEqual(['a'])
    await ask('c', 100.7)
    // The node that was already waiting starts its load now, which is after the change.
    expect(Object.keys(answers)).toEqual(['a', 'b'])
    leases.end(text, leaseOf('a'), outcomeOf('a'))
    await env.advance(1)
    expect(answers).not.toHaveProperty('c')
    leases.end(text, leaseOf('b'), outcomeOf('b'))
    await env.advance(1)
    expect(answers.c).toEqual({ outcome: outcomeOf('b') })
    expect(leases.size).toBe(0)
  })

  it('goes to the longest waiting node when it expires or its holder is down', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const gone = new Set<string>()
    const leases = new Leases({
      env,
      find: async () => undefined,
      isGone: (nodeId) => gone.has(nodeId),
    })
    const answers: Record<string, LeaseAnswer> = {}
    const ask = (asker: string) =>
      void leases.ask({ key, asker, freshness, changedAt: 0 }).then((answer) => {
        answers[asker] = answer
      })
    for (const asker of ['a', 'b', 'c']) ask(asker)
    await env.advance(5_000)
    expect(Object.keys(answers)).toEqual(['a'])
    gone.add('a')
    await env.advance(2_000)
    expect(answers).toEqual({ a: { lease: expect.any(String) }, b: { lease: expect.any(String) } })
    await env.advance(10_000)
    expect(answers.c).toEqual({ again: true })
    await env.advance(45_000)
    ask('c')
    await env.advance(10_000)
    expect(answers.c).toEqual({ lease: expect.any(String) })
  })
})
