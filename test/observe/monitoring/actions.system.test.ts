/**
 * Tests operator actions on queues with real nodes. Each request goes to a node other than the one
 * that has the queue.
 */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const OPERATOR = { Authorization: `Bearer ${TOKEN}` }
const WAIT = { timeout: 60_000, interval: 50 }
/** A node with PostgreSQL shares its audit files with all nodes of its name and cluster. */
const CLUSTER = `actions-${randomBytes(4).toString('hex')}`
const running: { stop(): Promise<unknown> }[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(name: string, settings: SettingsInput): Promise<MonitoredNode> {
  const given = { name, mgmtEnabled: true, monitoringToken: TOKEN, enableDefaultQueue: true }
  const one = await startMonitored({ ...given, clusterId: CLUSTER, ...settings })
  running.push(one)
  return one
}

function folder(): string {
  const created = mkdtempSync(join(tmpdir(), 'mpreg-actions-'))
  running.push({ stop: async () => rmSync(created, { recursive: true, force: true }) })
  return created
}

/** The kinds of queue storage under test. */
const PLACES: Readonly<Record<string, () => Promise<SettingsInput>>> = {
  'in memory': async () => ({}),
  'in a file': async () => ({ persistenceConfig: { mode: 'sqlite', dataDir: folder() } }),
  ...(isPostgresNeeded && {
    'in PostgreSQL': async () => {
      const server = await createPostgresServer()
      running.push({ stop: () => server.dispose() })
      await server.start()
      return { persistenceConfig: { mode: 'postgres', postgresUrl: server.url } }
    },
  }),
}

const queuesOf = ({ node }: MonitoredNode) => node.queues as NonNullable<Node['queues']>

/** Sends messages, and dead-letters one with each of the errors. */
async function fill(at: MonitoredNode, errors: readonly string[], waiting: number): Promise<void> {
  await addQueue(at.node, 'mails', { dead_letter_max_receives: 1 })
  await addQueue(at.node, 'letters')
  const queue = queuesOf(at).get('mails')
  for (const detail of errors) {
    await queuesOf(at).sendAnywhere('mails', { detail })
    const [message] = (await queue?.receive({ subscriberId: 'mailer' })) ?? []
    await queue?.durably.reject(message?.message_id ?? '', 'mailer', { detail, requeue: false })
  }
  for (let number = 0; number < waiting; number++)
    await queuesOf(at).sendAnywhere('mails', { number })
}

describe.each(Object.entries(PLACES))('a queue %s', (_place, settingsOf) => {
  it('can be managed from another node, and each change is recorded and can be undone', async () => {
    const oak = await start('oak', {})
    const elm = await start('elm', { ...(await settingsOf()), peers: [oak.node.url] })
    await fill(elm, ['no such user: "ada"', 'no such user: "bob"', 'timeout'], 3)
    await vi.waitFor(
      async () =>
        expect((await oak.json('/mgmt/v1/catalog?type=queues')).body.queues).toHaveLength(2),
      WAIT,
    )
    const { cluster_id: cluster } = (await oak.json('/mgmt/v1/whoami')).body.node
    const read = async (what: string) =>
      (await oak.json(`/mgmt/v1/queues/${cluster}/${what}`, { headers: OPERATOR })).body
    const act = async (queue: string, action: string, body: object = {}, query = '') =>
      (
        await oak.json(`/mgmt/v1/queue/${queue}/${action}${query}`, {
          method: 'POST',
          headers: OPERATOR,
          body: JSON.stringify(body),
        })
      ).body
    const counts = async () => {
      const { dead_letters, paused, waiting } = (await read('mails')).queue
      return { dead_letters, paused, waiting }
    }

    const { dead_letters: letters, errors } = await read('mails/dead-letters')
    expect(errors).toMatchObject([
      { error: 'no such user: "bob"', count: 2 },
      { error: 'timeout', count: 1 },
    ])
    expect(letters[2]).toMatchObject({ error: 'timeout', payload: '{"detail":"timeout"}' })
    expect((await read('mails/messages')).messages).toHaveLength(3)

    const some = { error: 'no such user: "ada"' }
    expect(await act('mails', 'redrive', some, '?dry_run=true')).toMatchObject({
      summary: '2 messages go back to mails',
    })
    expect(await act('mails', 'redrive', { ...some, reason: 'users are back' })).toMatchObject({
      summary: '2 messages went back to mails',
    })
    await vi.waitFor(
      async () => expect(await counts()).toEqual({ dead_letters: 1, paused: false, waiting: 5 }),
      WAIT,
    )

    const paused = await act('mails', 'pause')
    expect(paused.undo).toMatchObject({ command: `mpreg act queue resume ${cluster}/mails` })
    await vi.waitFor(async () => expect((await counts()).paused).toBe(true), WAIT)

    // Messages can be moved out of a queue even while it is paused.
    const moved = await act('mails', 'move', { to: 'letters' })
    expect(moved).toMatchObject({ summary: '5 messages went from mails to letters' })
    expect((await act(`${cluster}%2Fletters`, 'move', moved.undo.input)).summary).toBe(
      '5 messages went from letters to mails',
    )
    await act('mails', 'resume')

    // A dead letter can be retried in another queue, and becomes a dead letter again if that is
    // undone.
    const tried = await act('mails', 'move', { to: 'letters', dead_letters: true })
    expect(tried).toMatchObject({ summary: '1 message went from mails to letters' })
    expect((await act(`${cluster}%2Fletters`, 'move', tried.undo.input)).summary).toBe(
      '1 message went from letters to mails',
    )
    expect((await read('mails/dead-letters')).errors).toMatchObject([
      { error: 'timeout', count: 1 },
    ])

    const [first] = (await read('mails/messages')).messages
    const one = { message_ids: [first.message_id], confirm: 'mails' }
    expect((await act('mails', 'delete-messages', one)).summary).toBe(
      '1 message of mails was deleted',
    )
    expect((await act('mails', 'delete-dead-letters')).error.code).toBe('confirmation_required')
    const confirm = { confirm: 'mails' }
    expect((await act('mails', 'delete-dead-letters', confirm)).details).toEqual({ messages: 1 })
    expect((await act('mails', 'purge', confirm)).details).toEqual({ messages: 4 })
    await act('mails', 'delete', confirm)
    expect(queuesOf(elm).get('mails')).toBeUndefined()

    const { answered, records } = (await oak.json('/mgmt/v1/audit', { headers: OPERATOR })).body
    expect(answered, 'a node that has just joined is asked too').toBe(2)
    expect(records.map(({ action }: { action: string }) => action)).toEqual(
      [
        ...['redrive', 'pause', 'move', 'move', 'resume', 'move', 'move', 'delete-messages'],
        ...['delete-dead-letters', 'purge', 'delete'],
      ]
        .map((name) => `queue.${name}`)
        .reverse(),
    )
    expect(records.at(-1)).toMatchObject({ actor: 'monitoring_token', reason: 'users are back' })
  })
})

describe('an action', () => {
  it('can be run with mpreg, which asks for confirmation and says how to undo it', async () => {
    const oak = await start('oak', {})
    await fill(oak, ['timeout'], 0)
    const act = (...args: readonly string[]) =>
      mpreg(['act', ...args, '--url', oak.url], { MPREG_MONITORING_TOKEN: TOKEN })
    expect((await act()).stdout).toMatch(/queue redrive .*Send dead letters back/)
    expect(await act('queue', 'redrive', 'mails')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('1 message goes back to mails. Confirm it with --yes.'),
    })
    expect(
      await act('queue', 'redrive', 'mails', '--input', 'error=timeout', '--yes'),
    ).toMatchObject({ code: 0, stdout: '1 message went back to mails.\n' })
    expect((await act('queue', 'pause', 'mails', '--yes')).stderr).toContain(
      'mpreg act queue resume',
    )
    expect(await act('queue', 'purrge', 'mails')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('purge'),
    })
  })

  it('needs a token, even on the same host', async () => {
    const oak = await start('oak', {})
    await fill(oak, ['timeout'], 0)
    expect((await oak.json('/mgmt/v1/actions?subject=queue')).body.actions).toEqual([])
    for (const action of ['redrive', 'delete-messages', 'delete'])
      expect((await oak.json(`/mgmt/v1/queue/mails/${action}`, { method: 'POST' })).status).toBe(
        403,
      )
    const { cluster_id: cluster } = (await oak.json('/mgmt/v1/whoami')).body.node
    expect((await oak.json(`/mgmt/v1/queues/${cluster}/mails/dead-letters`)).status).toBe(403)
    expect(await queuesOf(oak).get('mails')?.durably.deadLetters()).toHaveLength(1)
  })
})
