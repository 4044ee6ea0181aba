/**
 * Open runs, children, slots and jobs while an earlier release and this one take turns, or work
 * together.
 */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import type * as Mpreg from '../../src/index.ts'
import * as present from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { suspended } from '../jobs/workflows/flows.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, inSqlite, STORAGES, startNode } from './nodes.ts'
import { leaveWorkOpen, type Scene, workOn } from './open-work.ts'
import { buildRelease } from './releases.ts'

type Release = typeof Mpreg

const old: Release = await import(buildRelease('0.5.0').module('index.js'))
const latest: Release = await import(buildRelease('0.6.0').module('index.js'))
const nameOf = (release: Release) => (release === present ? 'new' : 'old')

async function clientOf(release: Release, url: string, authToken?: string) {
  const client = await release.connect({ url, authToken, env: createRealEnv({ log: silentLog }) })
  onTestFinished(() => client.close())
  return client
}

/**
 * Starts nodes of `first`, each with its workers, and replaces one after another: with this
 * release, with `first` again, and with this release. The work that is begun at one stage is
 * finished at the next. Where all nodes have one release, further work is left open for one rollout
 * and for two.
 */
async function upgradeRollBackAndUpgrade(
  first: Release,
  settings: Mpreg.SettingsInput,
  size: number,
) {
  const ports = await freePorts(size)
  const effects: string[] = []
  const databaseUrl = settings.databaseUrl ?? undefined
  async function start(release: Release, port: number | undefined) {
    const node = await startNode(release, { ...settings, port, drainSeconds: 1 })
    await workOn(node, effects)
    return node
  }
  const nodes: Mpreg.Node[] = []
  for (const port of ports) nodes.push(await start(first, port))
  const stages = [
    first,
    ...[present, first, present].flatMap((release) => ports.map(() => release)),
  ]
  const open = stages.map((): ((scene: Scene) => Promise<void>)[] => [])
  for (const [stage, release] of stages.entries()) {
    const at = (stage + size - 1) % size
    if (stage > 0) {
      await nodes[at]?.stop()
      nodes[at] = await start(release, ports[at])
    }
    // The consumers are connected to the node that is replaced next.
    const consumer = await clientOf(release, nodes[stage % size]?.url ?? '')
    await using client = await release.connect(nodes[at]?.url ?? '')
    // A node of 0.5.0 cannot lend a slot. On PostgreSQL, the functions of this release stay and do
    // so.
    const admitsTwins = databaseUrl === undefined && release === old
    const scene = { client, effects, databaseUrl, admitsTwins }
    await Promise.all(open[stage]?.map((finish) => finish(scene)) ?? [])
    const spans = new Set(stage % size === 0 ? [1, size, 2 * size] : [1])
    const ends = [...spans].map((span) => stage + span).filter((end) => end < stages.length)
    await Promise.all(
      ends.map(async (end) => {
        const name = `${nameOf(release)}${stage}to${end}`
        open[end]?.push(await leaveWorkOpen(name, scene, consumer))
      }),
    )
  }
  expect(open.slice(1).map(({ length }) => length)).not.toContain(0)
}

describe.each([
  ['0.5.0', old],
  ['0.6.0', latest],
])('an upgrade from %s, a rollback and a second upgrade lose no open work', (_, first) => {
  it('on SQLite', async () => upgradeRollBackAndUpgrade(first, await inSqlite(), 1))

  it.runIf(isPostgresNeeded)('on PostgreSQL, replica by replica', async () =>
    upgradeRollBackAndUpgrade(first, await inPostgres(), 2),
  )
})

describe.each(STORAGES)('on %s, with only the rights that 0.5.0 documents', (_, storage) => {
  const rights = {
    authTokens: { sender: 'secret', worker: 'limited' },
    tokenRights: {
      worker: { call: ['queue_declare', 'queue_receive', 'queue_job_submit', 'queue_job_cancel'] },
    },
  }

  it.each([
    ['a new worker finishes all work on a node of 0.5.0', [present], old],
    ['workers of both releases finish all work on a node of 0.5.0', [old, present], old],
    ['a worker of 0.5.0 finishes all work on a new node', [old], present],
    ['a new worker finishes all work on a new node', [present], present],
    ['workers of both releases finish all work on a new node', [old, present], present],
  ])('%s', (_, workers, release) => finishWithWorkers(workers, release, 'limited'))

  it('a new worker with all rights finishes all work on a node of 0.5.0', () =>
    finishWithWorkers([present], old, 'secret'))

  async function finishWithWorkers(workers: Release[], release: Release, token: string) {
    const settings = await storage()
    const { url } = await startNode(release, { ...settings, ...rights })
    const effects: string[] = []
    for (const worker of workers) await workOn(await clientOf(worker, url, token), effects)
    const [first = present] = workers
    const client = await clientOf(first, url, 'secret')
    const scene = { client, effects, databaseUrl: settings.databaseUrl ?? undefined }
    const finish = await leaveWorkOpen('work', scene, await clientOf(first, url, token))
    await finish(scene)
  }
})

describe('a child gets the slot of its ancestor although a worker of 0.5.0 takes over', () => {
  const options = { queue: { maxOpenPerKey: 1 }, onError() {} }
  const key = { fairKey: 'north' }
  const parentOf = (workflow: string, id: string) => (run: Mpreg.WorkflowRun, isLeaf: boolean) =>
    isLeaf ? 'leaf' : run.child('child', workflow, id === 'leaf', { ...key, id })

  /** Returns a client of this release that waits for `meanwhile` after it has started a child. */
  async function interruptedClient(url: string, meanwhile: () => unknown) {
    const client = await clientOf(present, url)
    const submit = client.submit.bind(client)
    vi.spyOn(client, 'submit').mockImplementation(async (...args) => {
      const job = await submit(...args)
      await meanwhile()
      return job
    })
    return client
  }

  it('from a worker that stops as it starts the child', async () => {
    const node = await startNode(present)
    const stopped = Promise.withResolvers<void>()
    const client = await interruptedClient(node.url, () => stopped.resolve(worker.stop()))
    const worker = client.workflow('top', parentOf('top', 'leaf'), options)
    await worker.ready
    const run = await node.workflows.start('top', false, key)
    await stopped.promise
    ;(await clientOf(old, node.url)).workflow('top', parentOf('top', 'leaf'), options)
    expect(await run.result({ timeoutMs: 60_000 })).toBe('leaf')
  })

  it('a run between the two, before the offer of the slot has reached that run', async () => {
    const node = await startNode(present)
    const between = node.workflow('between', parentOf('top', 'leaf'), options)
    await between.ready
    const client = await interruptedClient(node.url, async () => {
      await suspended(node.workflows.get('between', 'middle'))
      await between.stop()
      ;(await clientOf(old, node.url)).workflow('between', parentOf('top', 'leaf'), options)
    })
    await client.workflow('top', parentOf('between', 'middle'), options).ready
    const run = await node.workflows.start('top', false, key)
    expect(await run.result({ timeoutMs: 60_000 })).toBe('leaf')
  })
})

it('startOrSignal on a node of 0.5.0 starts nothing, and says that the node needs an upgrade', async () => {
  const node = await startNode(old)
  await workOn(node, [])
  const client = await clientOf(present, node.url)
  const first = { id: 'ada', signal: 'deposit', value: 1 }
  await expect(client.workflows.startOrSignal('account', 0, first)).rejects.toThrow(
    'startOrSignal needs nodes of release 0.6.0',
  )
  expect((await client.jobs.list('workflow.account')).jobs).toEqual([])
})
