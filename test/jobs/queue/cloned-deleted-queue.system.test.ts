/** A clone of a node's disk has a queue that was deleted after the snapshot. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { MergeClaims } from '../../../src/jobs/server/remote/merging/claims.ts'
import { QueueMerging } from '../../../src/jobs/server/remote/merging/merging.ts'
import { StorageHistory } from '../../../src/jobs/server/remote/merging/storage-history.ts'

const WAIT = { timeout: 60_000 }
const SETTINGS = { host: '127.0.0.1', port: 0, enableDefaultQueue: true } as const
const tags = { customer: 'c-17' }

async function takeSnapshot(queues: readonly string[], prepare?: (node: Node) => Promise<void>) {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-cloned-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const lines: string[] = []
  async function start(disk: string, more?: SettingsInput) {
    const persistenceConfig = { mode: 'sqlite', dataDir: join(folder, disk) } as const
    const logSink = (line: string) => void lines.push(`${disk}: ${line}`)
    const node = await createNode({ ...SETTINGS, persistenceConfig, ...more }, { logSink })
    onTestFinished(() => node.stop())
    await node.start()
    return node
  }
  const front = await start('front')
  const machine = (disk: string) => start(disk, { peers: [front.url] })
  const earlier = await machine('original')
  for (const name of queues) {
    await earlier.call('queue_create', name)
    await earlier.send(name, 'old', { tags })
  }
  await prepare?.(earlier)
  await earlier.stop()
  cpSync(join(folder, 'original'), join(folder, 'clone'), { recursive: true })
  const original = await machine('original')
  await original.declareQueue('gone')
  await original.call('queue_delete', 'gone')
  const setAside = () =>
    lines.flatMap(
      (line) => /^(\w+): .*queue (\w+) of this node is set aside/.exec(line)?.slice(1).join() ?? [],
    )
  return { front, machine, original, setAside }
}

const waitingAt = async (node: Node) =>
  (await node.anywhere.queues.peek('gone')).map(({ payload }) => payload)

it.each([[['gone', 'kept']], [['gone']]])('sets aside all of %j', async (queues) => {
  const { front, machine, original, setAside } = await takeSnapshot(queues)
  await original.stop()
  await machine('original')
  const clone = await machine('clone')
  await expect.poll(setAside, WAIT).toEqual(queues.map((name) => `clone,${name}`))
  await expect(waitingAt(clone)).rejects.toThrow()
  if (queues.includes('kept')) await clone.call('queue_discard', 'kept')

  // No queue has this name, but an erasure must not overlook the copy.
  for (const node of [front, clone]) await expect(node.erase({ tags })).rejects.toThrow('set aside')
  await clone.call('queue_merge', 'gone')
  expect(await waitingAt(clone)).toEqual(['old'])
  expect(await clone.erase({ tags })).toMatchObject({ messages: 1 })
})

it.each([
  ['original', ['gone']],
  ['front', ['gone', 'kept']],
] as const)('leaves the name to the new queue of the %s', async (creator, queues) => {
  const site = await takeSnapshot(queues)
  await expect
    .poll(() => site[creator].call('queue_create', 'gone'), WAIT)
    .toMatchObject({ created: true })
  await site[creator].send('gone', 'new')
  const clone = await site.machine('clone')
  await expect.poll(site.setAside, WAIT).toEqual(queues.map((name) => `clone,${name}`))
  for (const node of [clone, site.front, site.original])
    await expect.poll(() => waitingAt(node), WAIT).toEqual(['new'])
})

it('keeps a queue that has served for long since the other disk deleted it', async () => {
  const { machine, original: emptied, setAside } = await takeSnapshot(['gone'])
  // The second machine then serves for an hour, and is down for another.
  const [nowMs, hourMs] = [Date.now(), 3_600_000]
  const { open } = StorageHistory.prototype
  using opening = vi.spyOn(StorageHistory.prototype, 'open')
  opening.mockImplementationOnce(async function (this: StorageHistory, keys, clock) {
    const uses = [{ number: 1, openedMs: nowMs, closedMs: nowMs + hourMs }]
    await keys.put('queue.storage', 'history', JSON.stringify(uses), null)
    return open.call(this, keys, { ...clock, wall: () => (nowMs + 2 * hourMs) / 1000 })
  })
  await emptied.call('queue_create', 'gone')
  await emptied.send('gone', 'new')
  using asked = vi.spyOn(MergeClaims.prototype, 'historyFor')
  const serving = await machine('clone')
  // The ordinary rules apply, by which a queue that has just been created joins the older one.
  const outcome = async () => [...setAside(), ...(await waitingAt(serving))]
  await expect.poll(outcome, WAIT).toHaveLength(2)
  expect(asked).toHaveBeenCalled()
  expect(setAside()).not.toContain('clone,gone')
})

it('leaves an erasure incomplete while a node with a disk does not say if it is a clone', async () => {
  const { front } = await takeSnapshot([])
  using asked = vi.spyOn(QueueMerging.prototype, 'ownerlessClones')
  await expect
    .poll(() => front.erase({ tags }).then(() => new Set(asked.mock.contexts).size), WAIT)
    .toBe(2)
  asked.mockImplementationOnce(() => {
    throw new Error('no answer')
  })
  await expect(front.erase({ tags })).rejects.toThrow('has not answered')
  await front.erase({ tags })
})

it('keeps a run until the clone of its job can be erased too', async () => {
  const { machine, setAside } = await takeSnapshot(['gone'], async (node) => {
    node.consume('gone', () => 1)
    await node.workflow('w', (run) => run.job('child', 'gone', 'private')).ready
    await (await node.workflows.start('w', null, { id: 'r' })).result()
  })
  const clone = await machine('clone')
  await expect.poll(setAside, WAIT).toContain('clone,gone')
  await clone.call('queue_discard', 'workflow.w')
  const erase = () => clone.erase({ workflow: 'w', id: 'r' })
  await expect
    .poll(() => erase().catch(String), WAIT)
    .toMatch(/queue gone\b.*set aside|set aside.*gone/)
  await clone.call('queue_merge', 'gone')
  expect(await erase()).toMatchObject({ runs: 1, jobs: 1 })
})
