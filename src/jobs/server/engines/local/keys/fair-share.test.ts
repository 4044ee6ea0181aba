import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createQueue } from '../../../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../../../core/base/index.ts'
import { type QueueEntry, RawJson } from '../../../../../core/wire/index.ts'
import type { QueueConfig } from '../../../../wire/index.ts'
import { ConsumerWatch } from '../../../diagnosis/consumer-watch.ts'
import { faultsOf } from '../../../diagnosis/faults.ts'
import { announcedConfig, QUEUES_PRESETS } from '../../../front/config.ts'
import { remoteKeyProblem } from '../../../front/key-options.ts'
import { factsOfQueue } from '../../../serving/facts.ts'
import { KeyLimits } from './key-limits.ts'

const DEFAULTS = QUEUES_PRESETS.standard.queue

function setUp(given: Partial<QueueConfig>) {
  const env = createVirtualEnv({ seed: 1 })
  const queue = createQueue({ env, name: 'jobs', config: { ...DEFAULTS, ...given } })
  const send = (key: string, count = 1, topic = key) => {
    for (let n = 0; n < count; n++)
      queue.send(topic, new RawJson(`${n}`), 'at_least_once', { fair_key: key })
  }
  const receive = (max: number) => queue.receive({ subscriberId: 'w', max })
  return { env, queue, receive, send }
}

describe('a fair queue', () => {
  it('gives no key a second turn while another one waits for its first, and keeps the order of each', async () => {
    const step = fc.oneof(fc.constantFrom('a', 'b', 'c', 'd'), fc.integer({ min: 1, max: 3 }))
    await fc.assert(
      fc.property(fc.array(step, { size: 'medium' }), async (steps) => {
        const { queue, receive } = setUp({ fair_share: true })
        /** By key: its messages that wait, and the keys that were served since it last was. */
        const model = new Map<string, { waiting: number[]; overtaken: Set<string> }>()
        for (const [n, one] of steps.entries()) {
          if (typeof one === 'string') {
            queue.send(one, new RawJson(`${n}`), 'at_least_once', { fair_key: one })
            const known = model.get(one) ?? { waiting: [], overtaken: new Set() }
            model.set(one, { ...known, waiting: [...known.waiting, n] })
            continue
          }
          const waiting = queue.statistics().current_queue_size
          const taken = await receive(one)
          expect(taken).toHaveLength(Math.min(one, waiting))
          for (const { payload, topic } of taken) {
            expect(payload.parse()).toBe(model.get(topic)?.waiting.shift())
            for (const [key, { overtaken, waiting: left }] of model) {
              expect(overtaken.has(topic)).toBe(false)
              if (key === topic || left.length === 0) overtaken.clear()
              else overtaken.add(topic)
            }
          }
        }
      }),
    )
  })

  it('delivers each key at its own rate, to subscribers too, and forgets keys that rest', async () => {
    const { env, queue, send } = setUp({ max_deliveries_per_second_per_key: 2 })
    const seen: string[] = []
    queue.subscribe({
      subscriberId: 's',
      topicPattern: '#',
      deliver: (one) => seen.push(one.topic),
    })
    send('a', 100)
    send('b', 2)
    await env.advance(10_000)
    expect([seen.slice(0, 5).join(''), seen.length]).toEqual(['ababa', 23])

    const limits = new KeyLimits(env, queue.config, () => {})
    limits.begin('a')
    limits.end('a')
    expect(limits.keys()).toEqual(['a'])
    await env.advance(1_000)
    expect(limits.keys()).toEqual([])
  })

  it('keeps the limit of a key for messages that no subscriber wants, and frees it when a message times out', async () => {
    const { env, queue, receive, send } = setUp({ max_in_flight_per_key: 1, max_retries: 0 })
    queue.subscribe({ subscriberId: 's', topicPattern: 'other', deliver: () => {} })
    send('a', 3)
    await env.advance(0)
    expect(await receive(9)).toHaveLength(1)
    await env.advance(30_000)
    expect(await receive(9)).toHaveLength(1)
    expect(await queue.purge()).toBe(1)
    expect(queue.heldByKey()).toEqual({ messages: 0, keys: [] })
  })

  it.each([
    ['a consumer that reports progress', { max_in_flight_per_key: 1 }, false],
    ['a consumer that polls', { max_deliveries_per_second_per_key: 0.001 }, true],
  ])(
    'is no problem for the doctor while a limit holds its messages: %s',
    async (_, limit, isDone) => {
      const { env, queue, receive, send } = setUp(limit)
      const placeOf = () => ({ node: 'a', address: '' })
      const watch = new ConsumerWatch({ ...env, queues: () => [queue], nodeId: () => 'a', placeOf })
      send('a', 5)
      const id = (await receive(1))[0]?.message_id ?? ''
      if (isDone) await queue.acknowledge(id, 'w')
      else await queue.extend(id, 'w', { seconds: 900 })
      await env.advance(590_000)
      if (!isDone) await queue.noteProgress(id, 'w', 'half of it')
      await env.advance(10_000)
      const facts = factsOfQueue(queue, watch)
      expect([facts.held, facts.unattended_seconds, faultsOf(facts)]).toEqual([4, undefined, []])
    },
  )
})

describe('a message with a key for the queue of another node', () => {
  const problemAt = (metadata: object) =>
    remoteKeyProblem('jobs', { fair_key: 'a' }, { metadata } as QueueEntry)

  it('is refused unless that node announces that it would heed the key', () => {
    expect(problemAt(announcedConfig({ ...DEFAULTS, fair_share: true }))).toBeUndefined()
    expect(problemAt(announcedConfig(DEFAULTS))).toContain('fairKey needs a queue with fairShare')
    expect(problemAt({ max_size: '10' })).toContain('does not announce support')
  })
})
