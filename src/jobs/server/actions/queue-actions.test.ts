import { expect, it } from 'vitest'
import { createQueue, type TestQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../front/config.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { queueActions } from './queue-actions.ts'

const LATER = 1e12
const ORDER = {
  id: '01ARYZ6S41TSV4RRFFQ69G5FAV',
  actor: 'ada',
  address: '127.0.0.1',
  target: 'oak/mails',
  reason: null,
  isForced: false,
  isResumed: false,
}

function pair() {
  const env = createVirtualEnv({ seed: 1 })
  const [mails, letters] = ['mails', 'letters'].map((name) => {
    const config = queueConfig(name, {}, QUEUES_PRESETS.standard.queue)
    return createQueue({ env, name, config })
  }) as [TestQueue, TestQueue]
  mails.send('t', new RawJson('1'), 'at_least_once')
  const get = (name: string) => (name === 'mails' ? mails : letters)
  const known = new Set(['mails', 'letters'])
  const anywhere = {
    async isKnown(name, waitMs) {
      if (!known.has(name))
        await new Promise<void>((resolve) => void env.timers.after(waitMs, resolve))
      return known.has(name)
    },
    async send(name, payload, { deadLetter, messageId = '', options = {}, topic = '' } = {}) {
      const guarantee = 'at_least_once'
      const sent = {
        id: messageId,
        topic,
        payload: payload as RawJson,
        guarantee,
        options,
      } as const
      const queue = get(name)
      if (deadLetter !== undefined) await queue.operations.addLetter(sent, deadLetter)
      else await queue.sendDurably(topic, sent.payload, guarantee, options, messageId)
      return { error_message: null }
    },
  } as Partial<FabricQueues> as FabricQueues
  const queues = {
    anywhere,
    get: (name) => (known.has(name) ? get(name) : undefined),
    measured: (_queue, send) => send(),
  } as Partial<QueueApi> as QueueApi
  return {
    env,
    known,
    letters,
    mails,
    move: queueActions.find(({ name }) => name === 'move'),
    queues,
  }
}

it('does not announce that all messages go back where a move is undone', async () => {
  const { move, queues } = pair()
  const input = { to: 'letters', moved: '~01ARYZ6S41TSV4RR' }
  expect(await move?.preview(queues, { ...ORDER, name: 'mails', input, at: 0 })).toMatch(
    /^the messages that came to mails together go to letters/,
  )
})

/**
 * The first message becomes a dead letter.
 * @param detail what its consumer says of it
 */
async function fail(queue: TestQueue, detail: string): Promise<void> {
  const [message] = await queue.receive({ subscriberId: 'w', max: 1 })
  queue.reject(message?.message_id ?? '', 'w', { requeue: false, detail })
}

/** Queues of this process give way to others between batches. */
async function within<T>(env: VirtualEnv, work: Promise<T>): Promise<T> {
  let isDone = false
  const end = () => {
    isDone = true
  }
  work.then(end, end)
  while (!isDone) await env.advance(1_000)
  return work
}

it('makes dead letters dead again, with their errors, when their move is undone', async () => {
  const { env, letters, mails, move, queues } = pair()
  await fail(mails, 'no such user')
  const [before] = mails.deadLetters()
  const order = { ...ORDER, name: 'mails', at: 0, input: { to: 'letters', dead_letters: true } }
  const moved = await move?.run(queues, order)
  expect([mails, letters].map((queue) => queue.statistics().current_queue_size)).toEqual([0, 1])
  const { name = '', ...undo } = moved?.undo ?? { action: '' }
  const input = undo.input as Record<string, unknown>
  const undone = await within(
    env,
    Promise.resolve(move?.run(queues, { ...ORDER, id: `1${ORDER.id}`, at: LATER, input, name })),
  )
  expect(undone?.summary).toBe('1 message went from letters to mails')
  const [after] = mails.deadLetters()
  expect(after).toEqual({ ...before, message: expect.objectContaining({ topic: 't' }) })
  expect(after?.message.options.headers).toEqual({})
  expect(mails.statistics().current_queue_size + letters.statistics().current_queue_size).toBe(0)
  // And that can be undone as well.
  expect(undone?.undo).toMatchObject({
    name: 'mails',
    input: { to: 'letters', dead_letters: true },
  })
})

it('leaves a dead letter alone that is on its way to another queue', async () => {
  const { mails } = pair()
  await fail(mails, 'no such user')
  const [{ message } = { message: { message_id: '' } }] = mails.deadLetters()
  const ids = [message.message_id]
  const { operations } = mails
  expect(await operations.reserveLetters('a', ids)).toHaveLength(1)
  expect(await operations.reserveLetters('b', ids)).toEqual([])
  expect([mails.redrive(), await operations.removeLetters(ids)]).toEqual([0, 0])
  await operations.settleLetters('a', [], ids)
  expect(mails.redrive()).toBe(1)
})

it('waits for the other queue when it goes on after a restart', async () => {
  const { env, known, letters, mails, move, queues } = pair()
  known.delete('letters')
  const order = { ...ORDER, name: 'mails', at: LATER, input: { to: 'letters' } }
  await expect(within(env, Promise.resolve(move?.run(queues, order)))).rejects.toThrow(
    'there is no queue letters',
  )
  env.timers.after(60_000, () => void known.add('letters'))
  await within(env, Promise.resolve(move?.run(queues, { ...order, isResumed: true })))
  expect([mails, letters].map((queue) => queue.statistics().current_queue_size)).toEqual([0, 1])
})

it('moves a dead letter once, however many operators move it', async () => {
  const { letters, mails, move, queues } = pair()
  const [message] = await mails.receive({ subscriberId: 'w', max: 1 })
  mails.reject(message?.message_id ?? '', 'w', { requeue: false })
  const input = { to: 'letters', dead_letters: true }
  const outcomes = await Promise.allSettled(
    ['01', '02'].map(async (id) =>
      // The clock of the node that gave the order is slow.
      move?.run(queues, { ...ORDER, id: id + ORDER.id, name: 'mails', input, at: 0 }),
    ),
  )
  expect(outcomes).toMatchObject([
    { value: { summary: '1 message went from mails to letters' } },
    { reason: { message: 'mails has no dead letters' } },
  ])
  expect(letters.statistics().current_queue_size).toBe(1)
})
