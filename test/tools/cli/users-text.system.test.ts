/** Puts control characters into all that a user can send, and runs the commands that show it. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { printable } from '../../../src/core/base/index.ts'
import { setAttribute } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

const TEXT = 'Forged\u001b[2J\u009b31m\u202e\u0007'
/** `Forged` and U+202E, as the label of a node in DNS. */
const ENCODED = 'b32-izxxez3fmtriblq'
const TOKEN = 'a-token-for-the-operator-of-this-test'
const VALUE = { [TEXT]: TEXT }

let folder: string
let monitored: MonitoredNode

function fail(): never {
  setAttribute('customer', TEXT)
  throw new Error(TEXT)
}

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-text-'))
  const [port] = (await freePorts(1)) as [number]
  monitored = await startMonitored({
    port,
    enableDefaultQueue: true,
    enableDefaultCache: true,
    mgmtEnabled: true,
    monitoringToken: TOKEN,
    coordinationMembers: [`ws://127.0.0.1:${port}`],
    persistenceConfig: { mode: 'sqlite', dataDir: path.join(folder, 'state') },
  })
  const { node } = monitored
  node.register('fails', fail)
  node.register('parts', async function* () {
    yield VALUE
  })
  await node.workflow('note', async (run, input: { fails: boolean }) => {
    run.reportProgress(VALUE)
    await run.step(TEXT, async ({ output }) => {
      await output.write(TEXT)
      return VALUE
    })
    await run.waitFor('go')
    return input.fails ? run.step('last', fail, { retries: 0 }) : VALUE
  }).ready
  const start = (id: string) =>
    node.workflows.start('note', { ...VALUE, fails: id === 'failed' }, { id })
  const [done, failed, cancelled] = await Promise.all(['done', 'failed', 'cancelled'].map(start))
  await start('waiting')
  await node.workflows.start('note', VALUE, { user: TEXT })
  await Promise.all([done?.signal('go', VALUE), failed?.signal('go', VALUE)])
  await cancelled?.cancel(TEXT)
  await Promise.allSettled([done, failed, cancelled].map((run) => run?.result()))
  await node.declareQueue('mails')
  await node.submit('mails', VALUE, { messageId: 'open' })
  await node.publish('news', VALUE)
  await node.call('fails').catch(() => {})
  const json = JSON.stringify(VALUE)
  for (const words of [
    ['cache', 'put', `session:${TEXT}`, json],
    ['kv', 'set', `shop/${TEXT}`, json],
  ])
    expect(await run(words)).toMatchObject({ code: 0 })
  await vi.waitFor(
    async () => expect((await run(['work', 'show', 'fails'])).stdout).toContain('Forged'),
    { timeout: 120_000, interval: 1_000 },
  )
})

afterAll(async () => {
  endLeftovers()
  await monitored.stop()
  rmSync(folder, { recursive: true })
})

function run(words: readonly string[]) {
  return mpreg(words, {
    MPREG_URL: monitored.node.url,
    MPREG_MONITORING_URL: monitored.url,
    MPREG_MONITORING_TOKEN: TOKEN,
  })
}

async function expectEscaped(words: readonly string[]): Promise<string> {
  const { stderr, stdout } = await run(words)
  for (const line of `${stdout}${stderr}`.split('\n'))
    expect(line, words.join(' ')).toBe(printable(line, Number.POSITIVE_INFINITY))
  return stdout + stderr
}

it.each([
  ...['done', 'failed', 'cancelled', 'waiting'].flatMap((id) => [
    `workflow show note ${id}`,
    `workflow export note ${id}`,
    `job show workflow.note ${id}`,
    `queue job workflow.note ${id}`,
  ]),
  'workflow list note',
  'job tail workflow.note done --json',
  `client dns-node-decode ${ENCODED}`,
  'job list workflow.note',
  'queue peek mails',
  'queue dead-letters workflow.note',
  'explain queue workflow.note',
  'client subscribe news --backlog 600 --count 1',
  'cache keys session',
  `cache get session:${TEXT}`,
  'cache top',
  `explain cache session:${TEXT}`,
  'kv list shop/',
  'kv watch shop/ --after 0 --count 1',
  `kv get shop/${TEXT}`,
  'work list',
  'work show fails',
  'work show note',
  'audit list',
  'queue receive mails',
])('`mpreg %s` escapes control characters, also in JSON', async (line) => {
  const words = line.split(' ')
  const text = await expectEscaped(words)
  expect(text).toContain('Forged')
  await expectEscaped([...words, '--json'])
})

it('an export keeps its values', async () => {
  const { stdout } = await run(['workflow', 'export', 'note', 'done'])
  expect(JSON.parse(stdout).input).toMatchObject(VALUE)
})
