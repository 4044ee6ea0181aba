/** Workers and nodes of release 0.5.0 share their work with those of this release. */
import { describe, expect, it, vi } from 'vitest'
import type * as Mpreg from '../../src/index.ts'
import * as present from '../../src/index.ts'
import { suspended } from '../jobs/workflows/flows.ts'
import { clientOf, STORAGES, startNode } from '../support/nodes.ts'
import { leaveWorkOpen, workOn } from './open-work.ts'
import { buildRelease } from './releases.ts'

type Release = typeof Mpreg

const old: Release = await import(buildRelease('0.5.0').module('index.js'))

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
