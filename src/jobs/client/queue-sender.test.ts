import { describe, expect, it } from 'vitest'
import { CommandNotFoundError, OperationRefusedError } from '../../core/client/errors.ts'
import { RawJson } from '../../core/wire/browser.ts'
import { QueueSender } from './queue-sender.ts'

const UNKNOWN = new CommandNotFoundError({ code: 1001, message: 'Command not found' })

/** Creates a node that accepts every message except `"bad"`, and records its calls. */
function sampleNode({ isPython = false } = {}) {
  const calls: string[] = []
  let last = 0
  const take = (payload: unknown) => {
    const { text } = payload as RawJson
    return text === '"bad"'
      ? { message_id: 'none', error_message: 'it is full' }
      : { message_id: `m${++last}`, error_message: null }
  }
  const { send } = new QueueSender(async (options, fun, queue, ...payloads) => {
    calls.push(
      [
        fun,
        queue,
        ...payloads.map((payload) => (payload as RawJson).text),
        JSON.stringify(options.kwargs ?? {}),
      ].join(' '),
    )
    if (fun === 'queue_send') return take(payloads[0])
    if (isPython) throw UNKNOWN
    return payloads.map(take)
  })
  return { calls, send }
}

describe('messages sent to a queue in the same event loop turn', () => {
  it('are sent in one call, and each gets its own result', async () => {
    const { calls, send } = sampleNode()
    const outcomes = await Promise.allSettled([
      send('jobs', 1),
      send('jobs', 'bad'),
      send('other', new RawJson('1.0')),
      send('jobs', 2),
    ])
    expect(calls).toEqual(['queue_send_many jobs 1 "bad" 2 {}', 'queue_send other 1.0 {}'])
    expect(outcomes).toEqual([
      { status: 'fulfilled', value: 'm1' },
      {
        status: 'rejected',
        reason: new OperationRefusedError('it is full', { errorCode: 'send_failed' }),
      },
      { status: 'fulfilled', value: 'm3' },
      { status: 'fulfilled', value: 'm2' },
    ])
  })

  it('keep their order when some have options', async () => {
    const { calls, send } = sampleNode()
    await Promise.all([
      send('jobs', 1),
      send('jobs', 2, { delaySeconds: 3, topic: 'late' }),
      send('jobs', 3),
    ])
    expect(calls).toEqual([
      'queue_send_many jobs 1 {}',
      'queue_send jobs 2 {"options":{"delay_seconds":3},"topic":"late"}',
      'queue_send jobs 3 {}',
    ])
  })

  it('are split over several calls if they are large', async () => {
    const { calls, send } = sampleNode()
    const long = 'x'.repeat(20_000)
    await Promise.all([1, 2, 3, 4, 5].map(() => send('jobs', long)))
    expect(calls.map((call) => call.split(' ').length - 3)).toEqual([1, 2, 2])
  })

  it('keep their order at a node that turns out to take no batches', async () => {
    const { send } = sampleNode({ isPython: true })
    const sends = [send('jobs', 1), send('jobs', 2), send('jobs', 3, { topic: 'last' })]
    expect(await Promise.all(sends)).toEqual(['m1', 'm2', 'm3'])
  })

  it('are sent individually to a node that does not support batches', async () => {
    const { calls, send } = sampleNode({ isPython: true })
    expect(await Promise.all([send('jobs', 1), send('jobs', 2)])).toEqual(['m1', 'm2'])
    await Promise.all([send('jobs', 3), send('jobs', 4)])
    expect(calls.map((call) => call.split(' ')[0])).toEqual([
      'queue_send_many',
      ...Array(4).fill('queue_send'),
    ])
  })
})
