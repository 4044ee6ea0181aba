/** A node's own jobs go straight to its job service. A client, which sends frames, is the model. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import type { Client, SubmitOptions } from '../../../src/index.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'
import { sampled } from '../../support/sampled.ts'
import { FIRST_SEED } from '../../support/sweeps.ts'

type Program = Pick<Client, 'consume' | 'submit' | 'workflow' | 'workflows'>

const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)])

const value = fc.oneof(
  fc.anything({
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    stringUnit: fc.constantFrom('a', '"', '\\', '\u0001', '\ud800', '😀', '7'),
  }),
  fc
    .constantFrom('"\\ud800"', '"\ud800"', '1.0', ' [1] ', '9007199254740993')
    .map((text) => new RawJson(text)),
  fc.constantFrom(250, 300).map(nested),
)
const options: fc.Arbitrary<SubmitOptions> = fc.record(
  {
    topic: fc.constantFrom('t', 'odd\ud800'),
    headers: fc.constantFrom<Record<string, string>>({}, { by: 'odd\ud800' }),
    priority: fc.constantFrom(1, 2),
  },
  { requiredKeys: [] },
)
const turns = fc.array(fc.array(fc.tuple(value, value, options), { minLength: 1, maxLength: 4 }), {
  minLength: 1,
  maxLength: 3,
})
type Turns = typeof turns extends fc.Arbitrary<infer T> ? T : never

async function observe(given: Turns, by: 'node' | 'client') {
  using world = await measuredFabric(1, () => ({ enableDefaultQueue: true }))
  const { fabric } = world
  const node = fabric.node(0)
  await fabric.settle(node.declareQueue('jobs', { maxRetries: 0 }))
  const program: Program = by === 'node' ? node : await world.program('shop', 0)
  const results = new Map<string, unknown>()
  const received: unknown[] = []
  program.consume(
    'jobs',
    ({ attempt, headers, messageId, payload, topic }) => {
      received.push({ attempt, headers, payload, topic })
      return results.get(messageId)
    },
    { concurrency: 4, onError() {} },
  )
  await fabric.settle(node.anywhere.queues.pause('jobs'))
  const outcomes: Promise<unknown>[] = []
  for (const turn of given) {
    const jobs = turn.map(async ([payload, result, options]) => {
      const job = await program.submit('jobs', payload, options)
      results.set(job.id, result)
      return job
    })
    await fabric.settle(Promise.allSettled(jobs))
    for (const job of jobs)
      outcomes.push(job.then((one) => one.result()).catch(({ name }: Error) => ({ failed: name })))
  }
  await fabric.settle(node.anywhere.queues.resume('jobs'))
  return { outcomes: await fabric.settle(Promise.all(outcomes)), received }
}

describe("a node's own jobs", () => {
  it('have the payloads, headers and results that they have for a client', async () => {
    const property = fc.property(turns, async (given) => {
      expect(await observe(given, 'node')).toEqual(await observe(given, 'client'))
    })
    await fc.assert(property, { numRuns: sampled(40), seed: FIRST_SEED + 1 })
  }, 120_000)

  it('share no object with the queue', async () => {
    using world = await measuredFabric(1, () => ({ enableDefaultQueue: true }))
    const { fabric } = world
    const node = fabric.node(0)
    await fabric.settle(node.declareQueue('mails', { retryBackoffSeconds: 0 }))
    const seen: string[] = []
    const result = { lines: ['sent'] }
    node.consume<{ to: string[] }>(
      'mails',
      ({ attempt, headers, payload }) => {
        seen.push(JSON.stringify([payload, headers]))
        payload.to.push('by the handler')
        Object.assign(headers, { by: 'the handler' })
        if (attempt === 1) throw new Error('once more')
        return result
      },
      { onError() {} },
    )
    const [payload, headers] = [{ to: ['ada'] }, { by: 'test' }]
    const sending = [
      node.send('mails', payload, { headers }),
      node.submit('mails', payload, { headers }),
    ] as const
    payload.to.push('by the sender')
    headers.by = 'the sender'
    const [, job] = await fabric.settle(Promise.all(sending))
    const first = (await fabric.settle(job.result())) as typeof result
    for (const one of [first, result]) one.lines.push('changed')
    await fabric.advance(60_000)
    expect(await fabric.settle(job.result())).toEqual({ lines: ['sent'] })
    expect(seen).toEqual(new Array(4).fill('[{"to":["ada"]},{"by":"test"}]'))
  })
})
