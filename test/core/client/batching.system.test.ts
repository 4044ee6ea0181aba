/**
 * Batching never changes the outcome. A program that hands over many messages in one turn gets the
 * same answers, and its messages arrive in the same order, as one that awaits each of them.
 */

import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  type Client,
  connect,
  connectCluster,
  defineContract,
  type Node,
  RawJson,
} from '../../../src/index.ts'
import { waitUntil } from '../../../src/tools/testing/wait-until.ts'
import { start, stopAll } from '../../jobs/queue/job-nodes.ts'
import { sampled } from '../../support/sampled.ts'

/** Smaller than a full batch of sends, and larger than any single message below. */
const FRAME_BYTES_MAX = 40_000
const QUEUE_SIZE = 25

const nested = (levels: number): unknown => (levels === 0 ? 0 : [nested(levels - 1)])
const PAYLOADS = {
  short: (n: number) => n,
  medium: (n: number) => [n, 'x'.repeat(700)],
  wide: (n: number) => [n, '€'.repeat(4_000)],
  long: (n: number) => [n, 'x'.repeat(20_000)],
  deep: (n: number) => [n, nested(250)],
  deepest: (n: number) => [n, nested(251)],
  tooDeep: (n: number) => [n, nested(253)],
  overflowing: (n: number) => new RawJson(`[${n},1e999]`),
  malformed: (n: number) => new RawJson(`${n},${n}`),
}
const WAYS = {
  send: (client, name, payload) => client.send(name, payload),
  sendWithOptions: (client, name, payload) => client.send(name, payload, { priority: 0 }),
  submit: (client, name, payload) => client.submit(name, payload),
  submitWithId: (client, name, payload) =>
    client.submit(name, payload, { messageId: `job-${++jobs}` }),
  call: (client, name, payload) => client.call('note', name, payload),
  publish: (client, name, payload) => client.publish(`batching.${name}`, payload),
} satisfies Record<string, (client: Sender, name: string, payload: unknown) => Promise<unknown>>

type Sender = Pick<Client, 'send' | 'submit' | 'call' | 'publish' | 'close'>
type Way = keyof typeof WAYS
type Step = readonly [Way, keyof typeof PAYLOADS]

let nodes: { readonly near: Node; readonly far: Node }
let reader: Client
let runs = 0
let jobs = 0
/** By name of the run: the numbers of the calls and publications that have arrived. */
const noted = new Map<string, number[]>()

const numberOf = (payload: unknown): number => [payload].flat()[0] as number
const note = (name: string, payload: unknown) => void noted.get(name)?.push(numberOf(payload))

beforeAll(async () => {
  const small = { clientMessageBytesMax: FRAME_BYTES_MAX }
  const far = await start('Far', small)
  far.register('note', note)
  far.subscribe('batching.*', ({ payload, topic }) => note(topic.split('.')[1] ?? '', payload))
  const near = await start('Near', { ...small, peers: [far.url] })
  nodes = { near, far }
  reader = await connect(far.url)
  await waitUntil('the topic is known', () =>
    JSON.stringify(near.explainTopic('batching.x')).includes(far.url),
  )
})
afterAll(async () => {
  await reader.close()
  await stopAll([nodes.near, nodes.far])
})

async function newRun(): Promise<string> {
  const name = `run${++runs}`
  noted.set(name, [])
  await reader.declareQueue(name, { maxSize: QUEUE_SIZE })
  await nodes.near.queues?.isKnown(name, 60_000)
  return name
}

async function arrivedIn(name: string): Promise<number[]> {
  const waiting = (await nodes.far.queues?.get(name)?.peek(1_000)) ?? []
  return [...waiting.map(({ payload }) => numberOf(payload.parse())), ...(noted.get(name) ?? [])]
}

function perform(client: Sender, name: string, [way, size]: Step, n: number): Promise<string> {
  return WAYS[way](client, name, PAYLOADS[size](n)).then(
    () => 'accepted',
    (error: Error) => error.name,
  )
}

async function outcomeOf(
  url: string,
  steps: readonly Step[],
  mode: 'single' | 'batched' | 'closed',
) {
  const name = await newRun()
  const client = await connect(url)
  const answers: Promise<string>[] = []
  for (const [n, step] of steps.entries()) {
    answers.push(perform(client, name, step, n))
    if (mode === 'single') await answers.at(-1)
  }
  if (mode !== 'closed') await Promise.all(answers)
  await client.close()
  return { name, answers: await Promise.all(answers) }
}

async function arrivals(name: string, count: number): Promise<number[]> {
  await waitUntil(`${count} arrive`, async () => (await arrivedIn(name)).length >= count)
  return arrivedIn(name)
}

describe.each([
  ['far', ['send', 'send', 'send', 'sendWithOptions', 'submit', 'submitWithId']],
  ['far', ['publish', 'publish', 'call']],
  ['near', ['send', 'send', 'send', 'sendWithOptions']],
  ['near', ['send', 'submit']],
  ['near', ['submit', 'submitWithId']],
  ['near', ['call']],
  ['near', ['publish']],
] as const)('at the %s node, %j in one turn', (at, ways) => {
  const sizes = Object.keys(PAYLOADS) as (keyof typeof PAYLOADS)[]
  // Only sends and publications check the text of a RawJson.
  const isAnswered = ([way, size]: Step) => size !== 'malformed' || /^send|^publish/.test(way)
  const step = fc.tuple(fc.constantFrom<Way>(...ways), fc.constantFrom('short', 'short', ...sizes))

  it('have the answers and the order of single requests, also before close()', async () => {
    const { url } = nodes[at]
    const property = fc.property(
      fc.array(step.filter(isAnswered), { minLength: 2, maxLength: 45, size: 'max' }),
      async (steps) => {
        const single = await outcomeOf(url, steps, 'single')
        const accepted = [...single.answers.keys()].filter((n) => single.answers[n] === 'accepted')
        expect(await arrivals(single.name, accepted.length)).toEqual(accepted)
        const batched = await outcomeOf(url, steps, 'batched')
        expect(batched.answers).toEqual(single.answers)
        expect(await arrivals(batched.name, accepted.length)).toEqual(accepted)
        const closed = await outcomeOf(url, steps, 'closed')
        expect(await arrivals(closed.name, accepted.length)).toEqual(accepted)
      },
    )
    await fc.assert(property, { numRuns: sampled(8), endOnFailure: true })
  })
})

describe('close() right after the last messages', () => {
  const numbers = Array.from({ length: QUEUE_SIZE }, (_, n) => n)

  async function sendAndClose(client: Sender, name: string, way: Way): Promise<void> {
    for (const n of numbers) void perform(client, name, [way, 'short'], n)
    await client.close()
    expect(await arrivals(name, numbers.length)).toEqual(numbers)
  }

  it.each(['send', 'sendWithOptions', 'submit', 'publish'] as const)(
    'of a cluster client delivers each %s, in order',
    async (way) => {
      const name = await newRun()
      const client = await connectCluster({ seeds: [nodes.near.url, nodes.far.url] })
      await sendAndClose(client, name, way)
    },
  )

  it('waits for an asynchronous schema', async () => {
    const name = await newRun()
    const slow = z.number().refine(() => new Promise((fits) => setImmediate(fits, true)))
    const contract = defineContract({ queues: { [name]: slow } })
    const client = await connect({ url: nodes.far.url, contract })
    await sendAndClose(client.untyped, name, 'send')
  })
})
