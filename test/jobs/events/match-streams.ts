/** Sends random events to a workflow with `match`, and compares its runs with a model. */
import { expect } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { RunContext, SentEvent } from '../../../src/index.ts'
import type { startNode } from '../../support/nodes.ts'

export type EventNode = Pick<
  Awaited<ReturnType<typeof startNode>>,
  'events' | 'workflow' | 'workflows'
>

interface Data {
  readonly n: number
  readonly order: number
  readonly user: number
  readonly shop: number
}

interface Sent {
  readonly name: keyof typeof FIELDS
  readonly data: Data
}

/** The field that each event compares. All fields draw their values from the same few numbers. */
const FIELDS = {
  placed: 'order',
  paid: 'order',
  moved: 'user',
  sold: 'shop',
  left: 'user',
} as const
const NAMES = [
  'placed',
  'placed',
  'placed',
  'paid',
  'paid',
  'moved',
  'moved',
  'sold',
  'left',
] as const
const SIGNALS = ['paid', 'moved', 'sold']
const ON = { event: 'placed', key: 'order' }
const BATCH = { max: 100, maxMs: 15_000 }
const SEVEN_TAGS = Object.fromEntries([...'abcdefg'].map((name) => [name, 'x']))

/** Returns, for each run that is left, the numbers of its starting events and of its signals. */
function expected(events: readonly Sent[], isBatched: boolean): number[][] {
  let runs: { readonly start: Data; readonly input: number[]; readonly got: number[] }[] = []
  for (const { data, name } of events) {
    const reached = runs.filter(({ start }) => start[FIELDS[name]] === data[FIELDS[name]])
    const batch = reached.find(({ start }) => start.user === data.user && start.shop === data.shop)
    if (name === 'placed' && isBatched && batch) batch.input.push(data.n)
    else if (name === 'placed') runs.push({ start: data, input: [data.n], got: [] })
    else if (name === 'left') runs = runs.filter((run) => !reached.includes(run))
    else for (const { got } of reached) got.push(data.n)
  }
  return runs.map(({ got, input }) => [...input, ...got])
}

async function collect(run: RunContext, input: unknown): Promise<number[]> {
  const got = [input as Data | Data[]].flat().map(({ n }) => n)
  for (;;) {
    const { name, value } = await run.waitFor([...SIGNALS, 'end'], { step: `${got.length}` })
    if (name === 'end') return got
    got.push((value as Data).n)
  }
}

/** @param pause If given, the starting events are batched, and this lets their time pass. */
export async function checkMatches(
  nodes: readonly EventNode[],
  seed: number,
  pause?: (ms: number) => Promise<void>,
): Promise<void> {
  const random = createSeededRandom(seed, () => 0)
  const any = (): EventNode => random.pick(nodes) as EventNode
  for (const node of nodes)
    await node.workflow('order', collect, {
      on: pause ? { ...ON, batch: BATCH } : ON,
      receives: ['paid', { event: 'moved', match: 'user' }, { event: 'sold', match: 'shop' }],
      cancelOn: { event: 'left', match: 'user' },
    }).ready
  const events = Array.from({ length: 40 }, (_, n) => ({
    name: random.pick(NAMES) as Sent['name'],
    data: { n, order: random.int(3), user: random.int(3), shop: random.int(2) },
    tags: SEVEN_TAGS,
  }))
  const sent: SentEvent[] = []
  while (sent.length < events.length)
    sent.push(
      ...(await any().events.sendMany(events.slice(sent.length).slice(0, 1 + random.int(20)))),
    )
  const effects = (await Promise.all(sent.map((one) => one.effects()))).flat()
  const idsOf = (wanted: string) =>
    effects.filter(({ effect }) => effect === wanted).map(({ runId }) => `${runId}`)
  await pause?.(BATCH.maxMs + 2_000)
  const left = [...new Set(idsOf(pause ? 'collected' : 'started'))].filter(
    (id) => !idsOf('cancelled').includes(id),
  )
  const handles = left.map((id) => any().workflows.get('order', id))
  await Promise.all(handles.map((run) => run.signal('end', null)))
  expect(await Promise.all(handles.map((run) => run.result()))).toEqual(
    expected(events, pause !== undefined),
  )
}
