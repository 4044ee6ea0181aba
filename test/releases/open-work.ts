/**
 * Work of every kind that is left open at one time and finished at another, so that a test can
 * replace nodes and workers in between.
 */
import { Client } from 'pg'
import { expect } from 'vitest'
import type * as Mpreg from '../../src/index.ts'
import { suspended } from '../jobs/workflows/flows.ts'
import { type Family, type Link, namesOfChildren, QUICK_RETURN } from './open-workflows.ts'

const SAME = { workflow: 'family' } as const
const OTHER = { workflow: 'relative' } as const
const FAMILIES: Readonly<Record<string, readonly Link[]>> = {
  single: [],
  tied: [SAME, SAME],
  twins: [{ ...SAME, hasTwin: true }],
  detached: [{ ...SAME, detached: true }],
  left: [{ ...SAME, detached: true, isLeft: true }],
  indirect: [OTHER, SAME],
  'indirect-detached': [
    { ...OTHER, detached: true },
    { ...SAME, detached: true },
  ],
}
const PATIENCE_MS = 60_000

export interface Scene {
  /** It starts and signals the runs. */
  readonly client: Mpreg.Client
  /** Resolves when every node lists the queue. */
  untilKnown(queue: string): Promise<void>
  /** The effects that the workers have recorded so far. */
  readonly effects: readonly string[]
  /** With it, some signals are sent in transactions. */
  readonly databaseUrl: string | undefined
}

/** What a piece of work must have come to once it is finished. */
interface Promised {
  /** The workflow, the id and the result or state of each run. */
  readonly ends: readonly (readonly [workflow: string, id: string, end: unknown])[]
  readonly effects: readonly string[]
  /** Pairs of effects that must have happened in this order. */
  readonly orders?: readonly (readonly [string, string])[]
}

/** Lets the work go on. */
type Finish = (scene: Scene) => Promise<Promised>

/**
 * Begins one piece of each kind, and resolves once all of them are waiting.
 * @param name The prefix of all ids and keys.
 @param consumer It handles some jobs, which stay in flight until the work is finished.
 * @returns The function that finishes the work and checks it.
 */
export async function leaveWorkOpen(name: string, before: Scene, consumer: Mpreg.Client) {
  const finishes = await Promise.all([
    ...Object.entries(FAMILIES).flatMap(([kind, links]) =>
      [...links.keys(), links.length].map((gate) =>
        openFamily(before, { key: `${name}-${kind}-${gate}`, links, gate }),
      ),
    ),
    openAccount(before, `${name}-account`),
    openDraft(before, `${name}-draft`),
    openReplacement(before, `${name}-replacement`),
    openJobs(before, `${name}-pages`, consumer),
  ])
  finishes.push(await openSleeper(before, `${name}-sleeper`))

  return async (after: Scene): Promise<void> => {
    const promised = await Promise.all(finishes.map((finish) => finish(after)))
    const ends = promised.flatMap((one) => one.ends)
    const found: unknown[] = []
    // A child exists only once its parent has come that far, so the runs are awaited in their
    // order.
    const deadlineMs = Date.now() + PATIENCE_MS
    for (const [workflow, id] of ends) found.push(await endOf(after, workflow, id, deadlineMs))
    expect(
      ends.flatMap(([, id, end], at) => (found[at] === end ? [] : `${id}: ${found[at]}`)),
    ).toEqual([])
    const effects = after.effects.filter((effect) => effect.startsWith(`${name}-`))
    expect(effects.toSorted()).toEqual(promised.flatMap((one) => one.effects).sort())
    const orders = promised.flatMap((one) => one.orders ?? [])
    expect(orders.filter(([a, b]) => effects.indexOf(a) > effects.indexOf(b))).toEqual([])
  }
}

/** Returns the result of a run, or else its state. */
async function endOf(
  { client }: Scene,
  workflow: string,
  id: string,
  deadlineMs: number,
): Promise<unknown> {
  const run = client.workflows.get(workflow, id)
  return run.result({ timeoutMs: Math.max(1_000, deadlineMs - Date.now()) }).catch(async () => {
    const { error, state } = await run.status()
    return state === 'failed' ? error : state
  })
}

async function untilEffect(scene: Scene, effect: string): Promise<void> {
  await expect
    .poll(() => scene.effects.includes(effect), { message: effect, interval: 100 })
    .toBe(true)
}

/** Waits until a run has had this effect, and is suspended. */
async function untilWaiting(scene: Scene, workflow: string, id: string, effect: string) {
  await untilEffect(scene, `${id} ${effect}`)
  await suspended(scene.client.workflows.get(workflow, id))
}

/** A family has the only slot of its key, and another run of that key is held behind it. */
async function openFamily(scene: Scene, family: Family): Promise<Finish> {
  const { gate, key, links } = family
  const next = `${key}-next`
  const idAt = (depth: number) => key + '.child'.repeat(depth)
  const workflowAt = (depth: number) => links[depth - 1]?.workflow ?? 'family'
  await scene.client.workflows.start('family', family, { id: key, fairKey: key })
  await untilWaiting(scene, workflowAt(gate), idAt(gate), 'begin')
  const alone: Family = { key, links: [], gate: -1 }
  await scene.client.workflows.start('family', alone, { id: next, fairKey: key })
  const children = links.flatMap((link, depth) =>
    namesOfChildren(link).map((name) => [link.workflow, `${idAt(depth)}.${name}`] as const),
  )
  const runs = [['family', key] as const, ['family', next] as const, ...children]
  return async ({ client }) => {
    expect(await client.workflows.get(workflowAt(gate), idAt(gate)).signal('go', null)).toBe(true)
    return {
      ends: runs.map(([workflow, id]) => [workflow, id, id]),
      effects: runs.flatMap(([, id]) => [`${id} begin`, `${id} end`]),
      orders: [idAt(0), idAt(gate)].map((id) => [`${id} end`, `${next} begin`]),
    }
  }
}

async function openSleeper(scene: Scene, id: string): Promise<Finish> {
  const run = await scene.client.workflows.start('sleeper', null, { id })
  for await (const { state } of run.watch()) if (state === 'suspended') break
  return async () => ({ ends: [['sleeper', id, true]], effects: [`${id} wake`] })
}

/**
 * The run continues as new after each deposit. The last one before the change is not waited for.
 */
async function openAccount(scene: Scene, id: string): Promise<Finish> {
  const run = await scene.client.workflows.start('account', 0, { id })
  for (const cents of [1, 2]) await run.signal('deposit', cents)
  await untilWaiting(scene, 'account', id, 'book 2')
  await deposit(scene, id, 4)
  return async (after) => {
    await deposit(after, id, 8)
    await untilEffect(after, `${id} book 8`)
    await after.client.workflows.get('account', id).signal('close', null)
    return { ends: [['account', id, 15]], effects: [1, 2, 4, 8].map((n) => `${id} book ${n}`) }
  }
}

/** On PostgreSQL it uses a transaction, after another one that is rolled back. */
async function deposit({ client, databaseUrl }: Scene, id: string, cents: number): Promise<void> {
  const run = client.workflows.get('account', id)
  if (databaseUrl === undefined) return expect(await run.signal('deposit', cents)).toBe(true)
  const transaction = new Client({ connectionString: databaseUrl })
  await transaction.connect()
  try {
    for (const [value, end] of [
      [1_000, 'ROLLBACK'],
      [cents, 'COMMIT'],
    ] as const) {
      await transaction.query('BEGIN')
      expect(await run.signal('deposit', value, { transaction })).toBe(true)
      await transaction.query(end)
    }
  } finally {
    await transaction.end()
  }
}

/** The run is replaced after the change. */
async function openDraft(scene: Scene, id: string): Promise<Finish> {
  await scene.client.workflows.start('draft', false, { id, replaceKey: id })
  await untilWaiting(scene, 'draft', id, 'begin')
  return async (after) => replaced(await replace(after, id), id)
}

/** The run is replaced before the change, and its successor waits for its cleanup. */
async function openReplacement(scene: Scene, id: string): Promise<Finish> {
  await scene.client.workflows.start('draft', true, { id, replaceKey: id })
  await untilWaiting(scene, 'draft', id, 'begin')
  const successor = await replace(scene, id)
  await untilWaiting(scene, 'draft', id, 'tidy')
  return async ({ client }) => {
    await client.workflows.get('draft', id).signal('tidied', null)
    return replaced(successor, id)
  }
}

async function replace({ client }: Scene, id: string): Promise<string> {
  const run = await client.workflows.start('draft', false, { id: `${id}-next`, replaceKey: id })
  await run.signal('go', 'sent')
  return run.id
}

function replaced(successor: string, id: string): Promised {
  return {
    ends: [
      ['draft', id, 'cancelled'],
      ['draft', successor, 'sent'],
    ],
    effects: [id, successor].flatMap((one) => [`${one} begin`, `${one} tidy`, `${one} end`]),
    orders: [[`${id} end`, `${successor} begin`]],
  }
}

/** Two jobs are in flight, one of them for a run, and a third is blocked behind the other. */
async function openJobs(scene: Scene, queue: string, consumer: Mpreg.Client): Promise<Finish> {
  const released = Promise.withResolvers<void>()
  const begun = new Set<unknown>()
  await scene.client.declareQueue(queue, { ...QUICK_RETURN, maxRetries: 20 })
  // A node of 0.8.0 confirms a declaration after 250 ms, even if another has not heard of it yet.
  await scene.untilKnown(queue)
  consumer.consume(
    queue,
    ({ payload }) => begun.add(payload) && released.promise.then(() => `page ${payload}`),
    { concurrency: 20, onError() {} },
  )
  const first = await scene.client.submit(queue, 'one')
  const second = await scene.client.submit(queue, 'two', { after: [first] })
  await scene.client.workflows.start('printer', queue, { id: queue })
  await expect.poll(() => begun).toEqual(new Set(['one', 'of a run']))
  return async ({ client }) => {
    released.resolve()
    const results = [first, second].map(({ id }) =>
      client.job(queue, id).result({ timeoutMs: PATIENCE_MS }),
    )
    expect(await Promise.all(results)).toEqual(['page one', 'page two'])
    return { ends: [['printer', queue, 'page of a run']], effects: [] }
  }
}
