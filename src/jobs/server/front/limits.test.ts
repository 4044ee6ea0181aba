import { describe, expect, it } from 'vitest'
import { createQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv, type LogScope, silentLog } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import type { QueueConfig, QueueSendOptions, QueueSendResult } from '../../wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from './config.ts'
import type { QueueObserver } from './counts/queue-tally.ts'

const configOf = (given: Partial<QueueConfig>) =>
  queueConfig('q', given, QUEUES_PRESETS.standard.queue)

/** Opens a durable queue, and records its warnings and its measured losses. */
function open(given: Partial<QueueConfig>) {
  const warnings: string[] = []
  const losses: [reason: string, count: number][] = []
  const log: LogScope = { ...silentLog, scope: () => log, warn: (text) => void warnings.push(text) }
  const env = createVirtualEnv({ seed: 1, log })
  const ignore = () => {}
  const meters = {
    lost: (_queue: string, reason: string, count: number) => losses.push([reason, count]),
    delivered: ignore,
    handled: ignore,
    causes: { ofMessage: ignore },
    failed: ignore,
  }
  const observer = {
    meters,
    sent: ignore,
    acknowledged: ignore,
    failed: ignore,
  } as unknown as QueueObserver
  const storage = openMemoryStorage(createMemoryData())
  storage.now.queues.define('q', '{}')
  const place = { storage, messages: 0, nowMs: () => env.clock.wall() * 1000 }
  const queue = createQueue({ env, name: 'q', config: configOf(given), observer, place })
  const send = (options: QueueSendOptions = {}, payload = '1') =>
    queue.sendDurably('q', new RawJson(payload), 'at_least_once', options)
  const receive = (max = 1) => queue.receive({ subscriberId: 'w', max })
  async function failOne(): Promise<void> {
    await send()
    const [message] = await receive()
    await queue.durably.reject(message?.message_id ?? '', 'w', { requeue: false })
  }
  return { env, queue, send, receive, failOne, warnings, losses }
}

describe('a fair queue', () => {
  it('refuses the key that has reached max_size_per_key, and no other', async () => {
    const { send, warnings } = open({ max_size_per_key: 2 })
    const answers: QueueSendResult[] = []
    for (const fair_key of ['big', 'big', 'big', 'small']) answers.push(await send({ fair_key }))
    expect(answers.map(({ error_code }) => error_code)).toEqual([
      undefined,
      undefined,
      'key_full',
      undefined,
    ])
    expect(warnings).toEqual([expect.stringContaining('fair_key "big": max_size_per_key is 2')])
  })

  it('has a tenth of max_size in reserve for keys that have nothing waiting', async () => {
    const { send } = open({ fair_share: true, max_size: 20 })
    for (let sent = 0; sent < 20; sent++) await send({ fair_key: 'big' })
    const answers: boolean[] = []
    for (const fair_key of ['big', undefined, 'a', 'a', 'b', 'c'])
      answers.push((await send({ fair_key })).success)
    expect(answers).toEqual([false, false, true, false, true, false])
  })
})

describe('a queue logs and measures the loss', () => {
  it('of expired messages', async () => {
    const { env, losses, send, warnings } = open({ message_ttl_seconds: 5 })
    await send({ delay_seconds: 60 })
    await env.advance(5_000)
    expect(losses).toEqual([['expired', 1]])
    expect(warnings).toEqual([expect.stringContaining('message_ttl_seconds (1 so far)')])
  })

  it('of failed messages, if it keeps no dead letters', async () => {
    const { failOne, losses, warnings } = open({ enable_dead_letter_queue: false })
    await failOne()
    expect(losses).toEqual([['dropped', 1]])
    expect(warnings).toEqual([expect.stringContaining('enable_dead_letter_queue is false')])
  })

  it('of the dead letters above a lowered limit, when the next one comes', async () => {
    const { failOne, losses, queue, warnings } = open({})
    await failOne()
    await failOne()
    queue.reconfigure(configOf({ dead_letters_max: 1 }))
    expect(queue.deadLetters()).toHaveLength(2)
    await failOne()
    expect(losses).toEqual([['dropped', 2]])
    expect(warnings).toEqual([
      expect.stringContaining('(2 so far), because it keeps only dead_letters_max=1'),
    ])
  })
})

describe('a reconfigured queue', () => {
  it('stops waiting for a rate that has been raised', async () => {
    const { env, queue, receive, send } = open({ max_deliveries_per_second: 0.001 })
    await send()
    await send()
    expect(await receive(2)).toHaveLength(1)
    const waiting = queue.receive({ subscriberId: 'w', waitSeconds: 5 })
    queue.reconfigure(configOf({ max_deliveries_per_second: 10 }))
    await env.advance(5_000)
    expect(await waiting).toHaveLength(1)
  })

  it('delivers the payloads that it left in the store while it was fair', async () => {
    const { queue, receive, send } = open({ fair_share: true })
    const payloads = Array.from({ length: 1_100 }, (_, n) => `"${String(n).padEnd(300)}"`)
    for (const payload of payloads) await send({ fair_key: 'a' }, payload)
    queue.reconfigure(configOf({}))
    const received: string[] = []
    for (let batch = await receive(100); batch.length > 0; batch = await receive(100))
      received.push(...batch.map(({ payload }) => payload.text))
    expect(received).toEqual(payloads)
  })
})

it('a retry waits for between half and all of its back-off, which doubles up to the maximum', async () => {
  const { env, queue, receive, send } = open({
    retry_backoff_seconds: 10,
    retry_backoff_max_seconds: 25,
  })
  const { message_id: id } = await send()
  const delays: number[] = []
  for (const full of [10, 20, 25]) {
    await receive()
    await queue.durably.reject(id, 'w', {})
    const [waiting] = await queue.peek(1)
    delays.push(((waiting?.ready_at ?? 0) - env.clock.wall()) / full)
    await env.advance(full * 1000)
  }
  for (const share of delays) expect(share).toSatisfy((value: number) => value >= 0.5 && value <= 1)
  expect(new Set(delays).size).toBe(3)
})
