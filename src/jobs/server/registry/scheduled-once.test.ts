import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type HeldLease } from '../../../core/base/index.ts'
import type { QueueMessageGuarantee } from '../../wire/index.ts'
import { sendResult } from '../front/send-result.ts'
import { type ScheduledOnceDeps, sendOnce } from './scheduled-once.ts'

const MINUTE = 60_000

/** A group that several nodes ask, and what they have sent. */
function startGroup(guarantee: QueueMessageGuarantee = 'at_least_once') {
  const env = createVirtualEnv({ seed: 1 })
  const values = new Map<string, unknown>()
  let revision = 0
  const notesAhead = new Map<string, Map<string, number>>()
  const sent: string[] = []
  let last = Promise.resolve()
  let isAway = false
  const coordination = {
    async lock() {
      if (isAway) throw new Error('no majority')
      const before = last
      const { promise, resolve } = Promise.withResolvers<void>()
      last = promise
      await before
      return { release: async () => resolve() } as HeldLease
    },
    get: async (key: string) =>
      values.has(key) ? { key, value: values.get(key), revision } : undefined,
    async set(key: string, value: unknown) {
      if (isAway) throw new Error('no majority')
      values.set(key, value)
      return ++revision
    },
  } as ScheduledOnceDeps['coordination']
  const startMs = env.clock.wall() * 1000
  const due = (node: string, minute: number, atSending = () => {}, periodMs = 5 * MINUTE) => {
    const ahead = notesAhead.get(node) ?? new Map<string, number>()
    notesAhead.set(node, ahead)
    return sendOnce(
      { env, coordination, isClosed: () => false, notesAhead: ahead },
      'jobs',
      { name: 'nightly', dueMs: startMs + minute * MINUTE, delivery_guarantee: guarantee },
      startMs + minute * MINUTE + periodMs,
      () => {
        sent.push(`${node} ${minute}`)
        atSending()
        return sendResult(env.clock, 'id', null)
      },
    )
  }
  const cut = (isCut: boolean) => {
    isAway = isCut
  }
  return { env, sent, due, cut }
}

describe('a recurring message that several nodes have', () => {
  it('is enqueued by one of them at each time', async () => {
    const { due, sent } = startGroup()
    for (const minute of [1, 2]) await Promise.all(['a', 'b', 'c'].map((node) => due(node, minute)))
    expect(sent).toEqual(['a 1', 'a 2'])
  })

  it('is not repeated as fire_and_forget if its sender is cut off during the delivery', async () => {
    const { cut, due, env, sent } = startGroup('fire_and_forget')
    void due('a', 1, () => cut(true))
    await env.advance(10)
    cut(false)
    await due('b', 1)
    expect(sent).toEqual(['a 1'])
  })

  it('waits for a majority, and is not enqueued again when only the note of it was lost', async () => {
    const { cut, due, env, sent } = startGroup()
    cut(true)
    const first = due('a', 1, () => cut(true))
    await env.advance(2_500)
    expect(sent).toEqual([])
    cut(false)
    await env.advance(1_000)
    expect(sent).toEqual(['a 1'])
    cut(false)
    await env.advance(1_000)
    expect(await first).toMatchObject({ success: true })
    await due('b', 1)
    expect(sent).toEqual(['a 1'])
  })

  it('outlasts the election of a leader, even if the next tick is due meanwhile', async () => {
    const { cut, due, env, sent } = startGroup()
    cut(true)
    void due('a', 0, undefined, 1_000)
    await env.advance(5_500)
    cut(false)
    await env.advance(1_000)
    expect(sent).toEqual(['a 0'])
  })

  it('goes on after a node with a clock that was ahead, and comes from one node while it is', async () => {
    const { due, env, sent } = startGroup()
    for (const minute of [1, 2]) {
      await due('ahead', minute + 600)
      await env.advance(MINUTE)
      await Promise.all(['a', 'b'].map((node) => due(node, minute)))
    }
    expect(sent.splice(0)).toEqual(['ahead 601', 'ahead 602'])
    for (const minute of [3, 4]) {
      await env.advance(MINUTE)
      await Promise.all(['a', 'b', 'ahead'].map((node) => due(node, minute)))
    }
    expect(sent).toEqual(['a 3', 'a 4'])
  })
})
