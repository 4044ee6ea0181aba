/** A workflow gets triggers during a rolling upgrade from release 0.6.0, which has open runs. */
import { expect, it } from 'vitest'
import * as current from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { inSqlite, STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.6.0').module('index.js'))
const TRIGGERS = { on: { event: 'opened', key: 'id' }, receives: 'noted', cancelOn: 'closed' }

async function order(run: current.EventRunContext): Promise<number[]> {
  const notes = [
    await run.waitFor('noted', { step: 'a' }),
    await run.waitFor('noted', { step: 'b' }),
  ]
  return notes.map((note) => (note as { n: number }).n)
}

it.each(STORAGES)('a rolling upgrade loses no run and no event in %s', async (_, create) => {
  const storage = await create()
  const storages = [storage, storage.databaseUrl ? storage : await create()]
  const ports = await freePorts(2)
  const peers = ports.map((port) => `ws://127.0.0.1:${port}`)
  const nodes: Awaited<ReturnType<typeof startNode>>[] = []
  let maxSize = 1_000
  async function deploy(index: number, code: typeof current) {
    await nodes[index]?.stop()
    const node = await startNode(code, {
      ...storages[index],
      name: `n${index}`,
      port: ports[index],
      peers,
    })
    nodes[index] = node
    // The old release rewrites the options of the queue, and must leave its triggers alone.
    const options = code === current ? TRIGGERS : { queue: { maxSize: maxSize++ } }
    await node.workflow('order', order, { onError() {}, ...options }).ready
    return node
  }
  await deploy(0, release)
  const old = await deploy(1, release)
  for (const id of ['kept', 'dropped']) await old.workflows.start('order', null, { id })

  const { events, workflows } = await deploy(0, current)
  const note = (n: number) =>
    events.sendMany(['kept', 'new'].map((id) => ({ name: 'noted', data: { id, n } })))
  await deploy(1, release)
  const [opened] = await (await events.send('opened', { id: 'new' })).effects()
  await note(1)
  await events.send('closed', { id: 'dropped' })
  await Promise.all([deploy(1, current), note(2)])

  for (const id of ['kept', `${opened?.runId}`])
    expect(await workflows.get('order', id).result()).toEqual([1, 2])
  await expect(workflows.get('order', 'dropped').result()).rejects.toThrow('closed')
})

it('a worker gets its triggers when the node with its queue is upgraded after it', async () => {
  const [port] = await freePorts(1)
  const settings = { ...(await inSqlite()), port }
  const old = await startNode(release, settings)
  await old.workflow('order', order).ready
  const node = await startNode(current, { peers: [old.url] })
  await node.workflow('order', order, { ...TRIGGERS, onError() {} }).ready
  const send = async () => (await node.events.send('opened', { id: 1 })).effects()
  await expect(send()).rejects.toThrow('upgrade')
  await old.stop()
  await startNode(current, { ...settings, peers: [node.url] })
  await expect.poll(send).toMatchObject([{ effect: 'started' }])
  // The worker needs the other node to hand its run back.
  await node.stop()
})
