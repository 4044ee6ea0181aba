/**
 * Runs a node's queues under load until the process is killed. Each line that it writes to FILE
 * records a reply that a client received, or a request that a client is about to make.
 *
 *     node killed-writer.ts DIRECTORY SYNCHRONOUS FILE FIRST
 *
 * Messages are numbered consecutively, starting at FIRST. The program prints `started`, and then
 * `working` once some messages have been acknowledged.
 */
import { openSync, writeSync } from 'node:fs'
import { RawJson } from '../../../src/core/wire/index.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import type { ReceivedQueueMessage } from '../../../src/jobs/wire/index.ts'
import { openSqliteStorage, type SqliteOptions } from '../../../src/node/storage/index.ts'
import { DIRECT, openQueues, optionsIn, QUEUES } from './killed-queues.ts'

/** The number of acknowledged messages after which the program prints `working`. */
const WORKING_MIN = 10

const [directory = '', synchronous = 'FULL', path = '', first = '1'] = process.argv.slice(2)
const file = openSync(path, 'w')
const queues = openQueues(
  openSqliteStorage(optionsIn(directory, synchronous as SqliteOptions['synchronous'])),
)
let next = Number(first)

let acknowledged = 0

function say(what: string, keys: readonly string[]): void {
  if (keys.length > 0) writeSync(file, `${what} ${keys.join(' ')}\n`)
  if (what !== 'acknowledged') return
  const before = acknowledged
  acknowledged += keys.length
  if (before < WORKING_MIN && acknowledged >= WORKING_MIN) process.stdout.write('working')
}

async function send(lane: number): Promise<void> {
  for (;;) {
    const n = next++
    const queue = QUEUES[n % QUEUES.length] as string
    const priority = Math.floor(n / QUEUES.length) % 3
    const key = `${queue}/${lane}/${priority}/${n}`
    const options = queue === 'keyed' ? { order_key: `${lane}` } : { priority }
    const { success } = await queues.sendDurably(queue, 't', key, 'at_least_once', options)
    if (success) say('sent', [key])
  }
}

/** Sends messages in batches, like a client that has many messages at once. */
async function sendTogether(): Promise<void> {
  const queue = queues.get('fifo') as Queue
  for (;;) {
    const keys = Array.from(
      { length: 1 + Math.floor(Math.random() * 40) },
      () => `fifo/together/0/${next++}`,
    )
    const results = await queue.durably.sendAll(keys.map((key) => new RawJson(JSON.stringify(key))))
    say(
      'sent',
      keys.filter((_, index) => results[index]?.success),
    )
  }
}

async function sendAlone(): Promise<void> {
  for (;;) {
    const key = `${DIRECT}/alone/0/${next++}`
    const { success } = await queues.sendDurably(DIRECT, 't', key)
    if (success) say('sent', [key])
  }
}

async function consumeDirectly(): Promise<void> {
  const queue = queues.get(DIRECT) as Queue
  for (;;) {
    const messages = await queue.receive({ subscriberId: 'w', waitSeconds: 1, takesUnstored: true })
    if (Math.random() < 0.1) await queue.durably.reject(messages[0]?.message_id ?? '', 'w', {})
    // Do not await the acknowledgement, so that the next message arrives before the reply.
    else void acknowledgeTogether(queue, messages)
  }
}

async function acknowledgeTogether(
  queue: Queue,
  messages: readonly ReceivedQueueMessage[],
): Promise<void> {
  const keys = new Map(
    messages.map(({ message_id: id, payload }) => [id, payload.parse() as string]),
  )
  say('acknowledging', [...keys.values()])
  const late = await queue.durably.acknowledgeMany(
    messages.map(({ attempt, message_id }) => [message_id, attempt]),
    'w',
  )
  for (const id of late) keys.delete(id)
  say('acknowledged', [...keys.values()])
}

async function consume(name: string): Promise<void> {
  const queue = queues.get(name) as Queue
  for (;;) {
    const messages = await queue.receive({ subscriberId: 'w', max: 20, waitSeconds: 1 })
    if (Math.random() < 0.5) {
      await acknowledgeTogether(queue, messages)
      continue
    }
    const settled = await Promise.all(
      messages.map(async ({ message_id: id, payload }) => {
        const key = payload.parse() as string
        const chance = Math.random()
        if (chance < 0.05) return []
        if (chance < 0.1) {
          await queue.durably.reject(id, 'w', {})
          return []
        }
        say('acknowledging', [key])
        return (await queue.durably.acknowledge(id, 'w')) ? [key] : []
      }),
    )
    say('acknowledged', settled.flat())
  }
}

for (let lane = 0; lane < 6; lane++) void send(lane)
void sendTogether()
void sendAlone()
void consumeDirectly()
for (const queue of QUEUES) void consume(queue)
process.stdout.write('started')
