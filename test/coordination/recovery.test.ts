/**
 * Tests a group that has permanently lost its majority, a group that starts afresh from a backup,
 * and a member whose stored state is damaged.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { Coordination } from '../../src/index.ts'
import { createNode, type Node } from '../../src/node/app/index.ts'
import { openSqliteStorage } from '../../src/node/storage/index.ts'
import { freePorts, waitUntil } from '../../src/tools/testing/index.ts'
import { mpreg } from '../support/run-mpreg.ts'

let directory: string
let urls: readonly string[]
const nodes = new Map<string, Node>()

const placeOf = (url: string) => join(directory, new URL(url).port)

async function start(url: string, coordinationMembers = urls): Promise<Node> {
  const node = await createNode({
    port: Number(new URL(url).port),
    name: `m${new URL(url).port}`,
    logLevel: 'CRITICAL',
    coordinationMembers: [...coordinationMembers],
    persistenceConfig: { mode: 'sqlite', dataDir: placeOf(url) },
  })
  nodes.set(url, node)
  await node.start()
  return node
}

async function lose(url: string): Promise<void> {
  await nodes.get(url)?.stop()
  nodes.delete(url)
  rmSync(placeOf(url), { recursive: true })
}

async function tokenOf({ lock }: Coordination): Promise<number> {
  const { release, token } = await lock('nightly')
  await release()
  return token
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-recovery-'))
  urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
})
afterEach(async () => {
  await Promise.all([...nodes.values()].map((node) => node.stop()))
  nodes.clear()
  rmSync(directory, { recursive: true, force: true })
})

it('the last remaining member continues with all settings, greater tokens and new members', async () => {
  const [left, ...lost] = urls as [string, string, string]
  const [{ coordination }] = (await Promise.all(urls.map((url) => start(url)))) as [
    Node & { readonly coordination: Coordination },
  ]
  // On a busy machine, the group takes a while to elect its first leader.
  await vi.waitFor(() => coordination.set('shop/limit', 100), { timeout: 200_000 })
  const token = await tokenOf(coordination)
  const early = await mpreg(['raft', 'recover', ...lost], { MPREG_URL: left })
  expect(early.stderr + early.stdout).toContain('leads, so the group works')

  for (const url of lost) await lose(url)
  await waitUntil('the member notices that nobody follows it', async () => {
    const status = (await nodes.get(left)?.call('raft_status')) as { leader: string | null }
    return status.leader === null
  })
  const recovered = await mpreg(['raft', 'recover', ...lost], { MPREG_URL: left })
  expect(recovered.stdout).toContain(`mpreg raft replace ${lost[0]}`)
  expect((await coordination.get('shop/limit'))?.value).toBe(100)
  expect(await tokenOf(coordination)).toBeGreaterThan(token)

  await Promise.all(lost.map((url) => start(url)))
  const replace = async (url: string) =>
    expect(await mpreg(['raft', 'replace', url], { MPREG_URL: left })).toMatchObject({
      code: 0,
      stderr: '',
    })
  // On a busy machine a node may answer late.
  for (const url of lost) await vi.waitFor(() => replace(url), { timeout: 200_000 })
  // Now the other members form a majority without it.
  await nodes.get(left)?.stop()
  nodes.delete(left)
  expect((await nodes.get(lost[0])?.coordination?.get('shop/limit'))?.value).toBe(100)
})

it('a new group has the settings of a backup, and greater tokens than the old one', async () => {
  const [old, fresh] = urls as [string, string]
  const file = join(directory, 'settings.json')
  const { coordination: before } = (await start(old, [old])) as {
    readonly coordination: Coordination
  }
  await before.write({ set: { 'shop/limit': 100, 'shop/open': true } })
  const token = await tokenOf(before)
  expect(await mpreg(['raft', 'backup', file], { MPREG_URL: old })).toMatchObject({ code: 0 })
  // This token is issued after the backup was taken.
  const later = await tokenOf(before)
  expect(later).toBeGreaterThan(token)

  const { coordination: after } = (await start(fresh, [fresh])) as {
    readonly coordination: Coordination
  }
  await after.set('shop/note', 'x')
  expect((await mpreg(['raft', 'restore', file], { MPREG_URL: fresh })).stderr).toContain(
    'The group has 1 settings: add --replace',
  )
  expect(await mpreg(['raft', 'restore', file, '--replace'], { MPREG_URL: fresh })).toMatchObject({
    code: 0,
  })
  expect((await after.list()).map(({ key, value }) => [key, value])).toEqual([
    ['shop/limit', 100],
    ['shop/open', true],
  ])
  expect(await tokenOf(after)).toBeGreaterThan(later)
})

it('a member keeps everything that it has promised after its storage is restored from a backup, or its database is lost', async () => {
  const [url] = urls as [string]
  const place = placeOf(url)
  const { coordination } = await start(url, [url])
  await coordination?.set('shop/limit', 1)
  const backup = join(directory, 'monday.sqlite')
  expect((await mpreg(['storage', 'backup', backup, '--from', place])).stdout).toContain(
    'mpreg raft backup saves shared settings',
  )
  await coordination?.set('shop/limit', 2)
  expect((await mpreg(['storage', 'info', '--from', place])).stdout).toMatch(
    /raft\/coordination[ │]+\d+/,
  )
  await nodes.get(url)?.stop()
  const restored = await mpreg(['storage', 'restore', backup, '--force', '--from', place])
  expect(restored.stdout).toContain('The state of Raft groups stays as it is.')
  expect((await (await start(url, [url])).coordination?.get('shop/limit'))?.value).toBe(2)

  await nodes.get(url)?.stop()
  nodes.delete(url)
  writeFileSync(join(place, 'mpreg.sqlite'), 'no database any more'.repeat(1_000))
  await expect(start(url, [url])).rejects.toThrow(/is not a SQLite database; .* move it away/)
  nodes.delete(url)
  rmSync(join(place, 'mpreg.sqlite'))
  expect((await (await start(url, [url])).coordination?.get('shop/limit'))?.value).toBe(2)
})

it('a member with a damaged state does not start, and names the command that replaces it', async () => {
  const [url] = urls as [string]
  const { coordination } = await start(url, [url])
  await coordination?.set('a', 1)
  await nodes.get(url)?.stop()
  nodes.delete(url)
  const storage = openSqliteStorage({
    directory: placeOf(url),
    filename: 'mpreg.sqlite',
    node: 'test',
    synchronous: 'FULL',
    writeAheadLog: true,
  })
  const { logs, path } = await (storage.journal as NonNullable<typeof storage.journal>)(
    'raft-coordination',
  )
  const { next } = await logs.bounds('raft/coordination')
  await logs.write('raft/coordination', { from: next - 1, entries: ['[9'] })
  await storage.close()
  await expect(start(url, [url])).rejects.toThrow(
    /state of the coordination group is damaged: entry \d+ .* Remove .*\.journal, start the node, and run: mpreg raft replace ws:/,
  )
  writeFileSync(path, 'no log any more')
  await expect(start(url, [url])).rejects.toThrow(
    /journal is damaged: .* Remove that file, .* run: mpreg raft replace ws:/,
  )
  rmSync(path)
  writeFileSync(join(placeOf(url), 'mpreg.sqlite'), 'no database any more'.repeat(1_000))
  await expect(start(url, [url])).rejects.toThrow(
    /is not a SQLite database, and this node is a member .* run: mpreg raft replace ws:/,
  )
})
