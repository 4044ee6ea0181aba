/**
 * Erases generated programs at random moments, while workers and nodes die and requests arrive
 * late. Half of the runs have no tags, and are erased by their ids.
 */
import { expect } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { erase } from '../../../src/jobs/client/erase.ts'
import { LATEST, STORED_STATES } from '../../../src/jobs/server/jobs/job-inspection.ts'
import { type Fault, generateCase, type Program } from '../workflows/generated/cases.ts'
import { FaultyClient } from '../workflows/generated/faulty-client.ts'
import { featuresOf } from '../workflows/generated/features.ts'
import { Fleet } from '../workflows/generated/fleet.ts'
import { Observations } from '../workflows/generated/observations.ts'
import { WORKFLOW } from '../workflows/generated/workers.ts'
import { type OpenWorld, pause, type World } from '../workflows/generated/worlds.ts'

/** Every frozen worker has woken by then, and every delayed request has arrived. */
const AFTERMATH_MS = 12_000

export async function checkErasures(open: OpenWorld, seed: number): Promise<void> {
  const given = generateCase(seed, 20, { features: featuresOf(seed) })
  const random = createSeededRandom(seed, () => 0)
  const late = [0, 1].map(
    (index): Fault => ({
      kind: 'stragglers',
      index,
      atMs: 0,
      fun: 'submit|step|restart|output|complete',
    }),
  )
  const faults: Fault[] = [
    ...given.faults,
    ...late,
    { kind: seed % 2 ? 'restart' : 'crash', index: random.int(2), atMs: random.int(3_000) },
  ]
  const world = await open(
    seed,
    faults.some(({ kind }) => kind === 'merge'),
  )
  const { env } = world
  const fleet = new Fleet(world, { ...given, faults }, new Observations())
  const clients = [new FaultyClient(world, 0), new FaultyClient(world, 1)] as const
  const [, client] = clients
  client.stragglers = /submit/

  async function persist<T>(request: () => Promise<T>): Promise<T> {
    for (const lastMs = env.clock.monotonic() + 180_000; ; await pause(env, 250)) {
      try {
        return await request()
      } catch (error) {
        if (env.clock.monotonic() > lastMs) throw error
      }
    }
  }

  async function play({ events, key, number, part }: Program, faultsEnd: Promise<void>) {
    const [workflow, id] = [WORKFLOW, `run-${number}`]
    const tags = number % 2 ? { customer: id } : undefined
    const input = JSON.stringify({ part, key, path: `${number}` })
    const run = await persist(() =>
      client.workflows.start(workflow, input, { id, tags, fairKey: key }),
    )
    for (const { atMs, signal } of events)
      if (signal) void pause(env, atMs).then(() => run.signal(signal, 0).catch(() => {}))
    await pause(env, random.int(3_000))
    // The erasures of the other runs must have left this one alone.
    await persist(async () => expect((await run.status()).state, id).not.toBe('unknown'))
    const cleanupMs = random.pick([0, 200, 3_000])
    // A node cannot ask another that it has never met.
    const eraser = clients[world.isApart ? 1 : random.int(2)] as FaultyClient
    if (number === 0) await faultsEnd
    await persist(() => erase(eraser, tags ? { tags } : { workflow, id }, { cleanupMs }))
  }

  async function runAll(): Promise<void> {
    for (const [index, one] of clients.entries()) {
      for (const [queue, maxSize] of [
        ['roomy', 1_000],
        ['tight', 1],
      ] as const) {
        await one.declareQueue(queue, { maxSize, maxRetries: 0 })
        one.consume(
          queue,
          () =>
            pause(env, random.int(500)).then(
              () => random.int(3) || Promise.reject(new Error('broken')),
            ),
          { concurrency: 2, onError() {} },
        )
      }
      await fleet.start(index)
      await pause(env, 200)
    }
    const faultsEnd = fleet.play()
    await Promise.all(given.programs.map((program) => play(program, faultsEnd)))
    await pause(env, AFTERMATH_MS)
    expect(await leftIn(world), `seed ${seed}, faults ${faults.map(({ kind }) => kind)}`).toEqual(
      [],
    )
  }

  try {
    await world.settle(runAll())
  } finally {
    for (const one of clients) one.crash()
    fleet.end()
    await world.close()
  }
}

async function leftIn(world: World): Promise<string[]> {
  const left: string[] = []
  for (const queue of [0, 1].flatMap((index) => world.node(index)?.queues?.list() ?? [])) {
    const jobs = await queue.jobs.scan({
      states: STORED_STATES,
      before: LATEST,
      sinceMs: 0,
      max: 100,
    })
    const ids = [...jobs, ...(await queue.operations.letters())].map(({ id }) => id)
    left.push(
      ...[...ids, ...(await queue.peek(100)).map(({ message_id }) => message_id)].map(
        (id) => `${queue.name} ${id}`,
      ),
    )
  }
  return left
}
