/** Bursts of events with real storages. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type * as mpreg from '../../../src/index.ts'
import { LocalFollowers } from '../../../src/jobs/server/engines/local/jobs/local-followers.ts'
import { PostgresFollowers } from '../../../src/jobs/server/engines/postgres/postgres-followers.ts'
import type { FollowerStore } from '../../../src/jobs/server/front/follower-store.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite, startNode } from '../../support/nodes.ts'
import { sampleTests } from '../../support/sampled.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { checkBurstCost } from './burst-cost.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => from + n)
const batchOf = (max: number) => ({ event: 'a', batch: { max, maxMs: DAY } })

async function deploy(settings: mpreg.SettingsInput, on: NonNullable<mpreg.TriggerOptions['on']>) {
  const node = await startNode(settings)
  await node.workflow('w', (_: unknown, input: unknown) => input, { on }).ready
  const send = (numbers: number[], tagOf?: (n: number) => string, name = 'a') =>
    node.events.sendMany(
      numbers.map((n) => ({
        name,
        id: `${n}`,
        data: { key: 'x', n },
        ...(tagOf && { tags: { tenant: tagOf(n) } }),
      })),
    )
  const collect = async (...given: Parameters<typeof send>) =>
    (await send(...given)).at(-1)?.effects()
  const inputs = async () => (await storedRuns(node, 'w')).map(({ input }) => input).reverse()
  return { collect, inputs, node, send }
}

function burstPromises(create: () => Promise<mpreg.SettingsInput>, store: FollowerStore): void {
  /** Replaces the next bulk write. */
  function intercept(
    instead: (write: (attempt?: number) => Promise<boolean>) => Promise<boolean>,
  ): void {
    const { absorb } = store
    const spy = vi.spyOn(store, 'absorb').mockImplementationOnce(function (
      this: FollowerStore,
      claim,
      absorption,
    ) {
      return instead((attempt = claim.attempt) =>
        absorb.call(this, { ...claim, attempt }, absorption),
      )
    })
    onTestFinished(() => spy.mockRestore())
  }

  it('keeps the order of more events than a queue holds in memory', async () => {
    const { inputs, node, send } = await deploy(await create(), batchOf(600))
    await node.call('queue_pause', 'mpreg.events')
    for (const at of [0, 700]) await send(range(at, at + 700))
    await node.call('queue_resume', 'mpreg.events')
    await (await send(range(1_400, 1_801))).at(-1)?.effects()
    expect(await inputs()).toEqual([0, 600, 1_200].map((at) => range(at, at + 600)))
  })

  it('lets a single event overtake an import, but not the earlier events of its key', async () => {
    const settings = await create()
    const { node, send } = await deploy(settings, ['a', { event: 'b', key: 'key' }])
    await node.call('queue_pause', 'mpreg.events')
    await send(range(0, 100))
    await send([100])
    await send(range(0, 100), undefined, 'b')
    await send([100], undefined, 'b')
    const next = (await node.call('queue_peek', 'mpreg.events', 3)) as { message_id: string }[]
    expect(next.map(({ message_id }) => message_id)).toEqual(['a~100', 'b~0', 'b~1'])
    await node.call('queue_resume', 'mpreg.events')
    await node.job('mpreg.events', 'a~99').result()
  })

  it('writes nothing for another attempt, or if an event was cancelled meanwhile', async () => {
    const { collect, inputs, node } = await deploy(await create(), batchOf(4))
    const answers: boolean[] = []
    intercept(async (write) => {
      answers.push(await write(2))
      await node.job('mpreg.events', 'a~2').cancel()
      answers.push(await write())
      return false
    })
    await collect(range(0, 6))
    expect([answers, await inputs()]).toEqual([[false, false], [[0, 1, 3, 4]]])
  })

  it('goes on after a restart where a burst was interrupted', async () => {
    const settings = await create()
    const { node, send } = await deploy(settings, batchOf(4))
    const written = Promise.withResolvers<boolean>()
    intercept(async (write) => {
      await node.call('queue_pause', 'mpreg.events')
      written.resolve(await write())
      throw new Error('the answer is lost')
    })
    await send(range(0, 9), () => 'acme')
    expect(await written.promise).toBe(true)
    await node.stop()
    const { collect, inputs, node: next } = await deploy(settings, batchOf(4))
    await next.call('queue_resume', 'mpreg.events')
    await next.job('mpreg.events', 'a~8').result()
    await collect(range(9, 13), () => 'acme')
    expect(await inputs()).toEqual([range(0, 4), range(4, 8), range(8, 12)])
  })

  it('starts debounces in the order of their events, also after restarts', async () => {
    const settings = await create()
    const on = Object.entries({ a: DAY, b: 1 }).map(([event, quietMs]) => ({
      event,
      key: 'key',
      debounce: { quietMs, maxMs: DAY },
    }))
    const tagOf = (n: number) => 'pqrrqpqp'.charAt(n)
    for (const numbers of [range(0, 6), [6]]) {
      const { collect, node } = await deploy(settings, on)
      await collect(numbers, tagOf)
      await node.stop()
    }
    const last = await deploy(settings, on)
    const [effect] = (await last.collect([7], tagOf, 'b')) ?? []
    await last.node.job('mpreg.events', `${effect?.runId}`).result()
    expect(await last.inputs()).toEqual([[3], [5], [6], [7]])
  })
}

describe('a burst in SQLite', () => {
  sampleTests()
  burstPromises(inSqlite, LocalFollowers.prototype)
})

describe.runIf(isPostgresNeeded)('a burst in PostgreSQL', () => {
  const database = useDatabase()
  const create = async () => ({ databaseUrl: database.url, clusterId: newName() })
  burstPromises(create, PostgresFollowers.prototype)

  it('costs a batch or a debounce no more statements than a plain trigger', async () => {
    await checkBurstCost(await create(), 300)
  })
})
