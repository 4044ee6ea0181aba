/**
 * Runs every action that a node offers on a real fabric, always through a node other than the
 * affected one. Each action is run through the API, `mpreg act`, `mpreg console` and the dashboard,
 * and its audit record and undo are checked. The list comes from the table of actions itself, so a
 * new action fails here until it is added to {@link EXAMPLES}.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import type { ActionCall, OfferedAction } from '../../../src/core/wire/index.ts'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { bridgedTo } from '../../../src/tools/testing/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { startChromium } from '../../support/chromium.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { type Supervised, supervise } from '../../support/supervise.ts'
import { signIn, type Visitor, visit } from '../dashboard/visitor.ts'

interface Example {
  /**
   * Creates something to act on.
   * @returns The id of the subject.
   */
  subject(): Promise<string>
  readonly input?: Readonly<Record<string, string | number | boolean | readonly string[]>>
  /**
   * How the action is undone. Use 'by the printed command' if other nodes can no longer reach the
   * node, and 'too late' if the action can be undone only for a moment. By default, it is undone
   * through the same interface that ran it.
   */
  readonly undo?: 'by the printed command' | 'too late'
}

type Call = Pick<ActionCall, 'action' | 'id' | 'input' | 'subject'>

/** An interface through which an operator runs actions. */
interface Means {
  act(call: Call, reason: string): Promise<unknown>
  undo(record: string, call: ActionCall): Promise<unknown>
}

const TOKEN = 'operators-only'
/**
 * The test needs many admin tokens because each may make only a limited number of changes per
 * minute.
 */
const ADMINS = Array.from({ length: 200 }, (_, number) => `admin-${number}`)
let token = ADMINS[0] ?? ''
const WAIT = { timeout: 60_000, interval: 50 }

const folder = mkdtempSync(join(tmpdir(), 'mpreg-every-action-'))
const keyFile = join(folder, 'token.key')
writeFileSync(keyFile, 'the key with which these nodes sign their tokens')

const file = join(folder, 'elm.json')
const cluster = 'emea'
let changes = 0

/** The node that receives the requests. */
let oak: MonitoredNode
/** The node that has the queues and clients. */
let ash: MonitoredNode
/** A node of another cluster. */
let fir: MonitoredNode
/** A node in its own process, so that it can be restarted. */
let elm: Supervised
let port = 0
let monitoringPort = 0
let offered: readonly OfferedAction[]
const clients: Client[] = []
let browser: Browser
let visitor: Visitor | undefined

beforeAll(async () => {
  await pageFolder()
  browser = await startChromium()
  oak = await start('oak', bridgedTo('emea', ['apac']))
  ash = await start('ash', { ...bridgedTo('emea', []), peers: [oak.node.url] })
  fir = await start('fir', { ...bridgedTo('apac', ['emea']), peers: [oak.node.url] })
  ;[port = 0, monitoringPort = 0] = await freePorts(2)
  writeSettings()
  elm = supervise([file], { MPREG_SUPERVISED: 'true' })
  offered = (await oak.json('/mgmt/v1/actions', { headers: credential() })).body.actions
})

afterAll(async () => {
  await browser?.close()
  for (const one of clients) await one.close()
  await elm?.end()
  await fir?.stop()
  await ash?.stop()
  await oak?.stop()
  rmSync(folder, { recursive: true })
})

function start(name: string, settings: SettingsInput): Promise<MonitoredNode> {
  const given = {
    name,
    mgmtEnabled: true,
    monitoringToken: TOKEN,
    authTokens: Object.fromEntries(ADMINS.map((admin) => [admin, admin])),
    tokenRights: Object.fromEntries(ADMINS.map((admin) => [admin, { role: 'admin' as const }])),
    peerAuthTokens: { nodes: TOKEN },
    peerAuthToken: TOKEN,
    tokenKeyFiles: keyFile,
    enableDefaultQueue: true,
  }
  return startMonitored({ ...given, ...settings })
}

/** Writes the settings file of elm, with a different value each time. */
function writeSettings(): void {
  const settings = {
    name: 'elm',
    host: '127.0.0.1',
    port,
    monitoring_port: monitoringPort,
    monitoring_token: TOKEN,
    mgmt_enabled: true,
    peer_auth_token: TOKEN,
    token_key_files: keyFile,
    gossip_interval: 0.25,
    discovery_resolver_mode: true,
    peers: [oak.node.url, fir.node.url],
    cluster_id: 'emea',
    federation_config: {
      federation_mode: 'explicit_bridging',
      explicit_bridges: [{ remote_cluster_id: 'apac' }],
      allowed_foreign_cluster_ids: ['apac'],
    },
    log_level: changes++ % 2 === 0 ? 'WARNING' : 'ERROR',
  }
  writeFileSync(file, JSON.stringify(settings))
}

/**
 * Waits until elm is healthy.
 * @returns The name `elm`.
 */
async function node(): Promise<string> {
  await vi.waitFor(async () => {
    const { nodes } = (await oak.json('/mgmt/v1/nodes')).body
    expect(nodes.find(({ name }: { name: string }) => name === 'elm')?.status).toBe('healthy')
  }, WAIT)
  return 'elm'
}

async function nodeWithNewSettings(): Promise<string> {
  writeSettings()
  return node()
}

async function queueBesideAnother(): Promise<string> {
  const queues = ash.node.queues as NonNullable<Node['queues']>
  if (queues.get('letters') === undefined) await addQueue(ash.node, 'letters')
  return queue()
}

/** Creates a queue on ash with two waiting messages and one dead letter. */
async function queue(): Promise<string> {
  const name = `mails-${crypto.randomUUID()}`
  const queues = ash.node.queues as NonNullable<Node['queues']>
  await addQueue(ash.node, name, { dead_letter_max_receives: 1 })
  await queues.sendAnywhere(name, 'first')
  const [message] = (await queues.get(name)?.receive({ subscriberId: 'mailer' })) ?? []
  const failure = { detail: 'timeout', requeue: false }
  await queues.get(name)?.durably.reject(message?.message_id ?? '', 'mailer', failure)
  for (const text of ['second', 'third']) await queues.sendAnywhere(name, text)
  await vi.waitFor(
    async () => expect((await oak.json(`/mgmt/v1/queues/${cluster}/${name}`)).status).toBe(200),
    WAIT,
  )
  return `${cluster}/${name}`
}

async function queueWithJob(state: 'cancelled' | 'waiting'): Promise<string> {
  const id = await queue()
  const job = await ash.node.submit(id.slice(cluster.length + 1), {}, { messageId: 'report' })
  if (state === 'cancelled') await job.cancel()
  return id
}

async function tagsOfJob(state: 'cancelled' | 'waiting'): Promise<string> {
  const name = (await queue()).slice(cluster.length + 1)
  const job = await ash.node.submit(name, {}, { tags: { customer: name } })
  if (state === 'cancelled') await job.cancel()
  return `${cluster}/customer=${name}`
}

async function workflowWithRun(): Promise<string> {
  const name = `report-${crypto.randomUUID()}`
  await using _ = ash.node.workflow(name, (run) => run.step('write', () => null))
  await (await ash.node.workflows.start(name, null, { id: 'report' })).result()
  return `${cluster}/workflow.${name}`
}

async function client(): Promise<string> {
  const program = `mailer-${crypto.randomUUID()}`
  clients.push(
    await connect({
      url: ash.node.url,
      authToken: token,
      program: { program, pid: 1, host: 'host-3' },
    }),
  )
  return vi.waitFor(async () => {
    const { clients } = (await oak.json(`/mgmt/v1/clients?text=${program}`)).body
    expect(clients).toHaveLength(1)
    return clients[0].client_id as string
  }, WAIT)
}

async function tokenOfAda(): Promise<string> {
  const create = { subject: 'token', id: 'ada', action: 'create', input: {} }
  const { details } = await byApi.act(create, 'for a test')
  return (details as { readonly token_id: string }).token_id
}

const EXAMPLES: Readonly<Record<string, Example>> = {
  'client.disconnect': { subject: client },
  'cluster.silence': { subject: async () => cluster, input: { minutes: 5 } },
  'cluster.unsilence': { subject: async () => cluster },
  'kind.silence': { subject: async () => 'clock_skewed' },
  'kind.unsilence': { subject: async () => 'clock_skewed' },
  'node.attach': { subject: node },
  'node.detach': { subject: node, undo: 'by the printed command' },
  'node.dial': { subject: node, input: { url: 'oak' } },
  'node.disconnect': { subject: node, input: { peer: 'ash' }, undo: 'too late' },
  'node.drain': { subject: node },
  'node.link-state': { subject: node, input: { mode: 'prefer' } },
  'node.log': { subject: node, input: { level: 'DEBUG', minutes: 1 } },
  'node.namespace-policy': { subject: node, input: { enabled: true } },
  'node.recompute-routes': { subject: node },
  'node.refresh-catalog': { subject: node },
  'node.reload-settings': { subject: nodeWithNewSettings },
  'node.restore-log': { subject: node },
  'node.resync-resolver': { subject: node },
  'node.route-policy': { subject: node, input: { direction: 'import', max_hops: 4 } },
  'node.silence': { subject: node },
  'node.undrain': { subject: node },
  'node.unsilence': { subject: node },
  'node.withdraw-routes': { subject: node, input: { destination_cluster: 'apac' } },
  'queue.delete': { subject: queue },
  'queue.delete-dead-letters': { subject: queue },
  'queue.delete-messages': { subject: queue, input: { message_ids: ['none'] } },
  'queue.job-cancel': { subject: () => queueWithJob('waiting'), input: { job_ids: ['report'] } },
  'queue.job-erase': { subject: () => queueWithJob('waiting'), input: { job_id: 'report' } },
  'queue.job-fork': { subject: workflowWithRun, input: { job_id: 'report', step: 'write' } },
  'queue.job-retry': { subject: () => queueWithJob('cancelled'), input: { state: 'cancelled' } },
  'queue.job-signal': {
    subject: () => queueWithJob('waiting'),
    input: { job_ids: ['report'], signal: 'go' },
  },
  'queue.move': { subject: queueBesideAnother, input: { to: 'letters' } },
  'queue.pause': { subject: queue },
  'queue.purge': { subject: queue },
  'queue.redrive': { subject: queue },
  'queue.resume': { subject: queue },
  'queue.update': { subject: queue, input: { option: 'max_retries', value: '7' } },
  'tags.cancel': { subject: () => tagsOfJob('waiting') },
  'tags.erase': { subject: () => tagsOfJob('waiting') },
  'tags.retry': { subject: () => tagsOfJob('cancelled'), input: { state: 'cancelled' } },
  'token.create': { subject: async () => 'ada' },
  'token.revoke': { subject: tokenOfAda },
  // This action comes last because it makes the node unreachable for a moment.
  'node.restart': { subject: node, input: { seconds: 1 }, undo: 'too late' },
}

/** In these examples, the subject is already in the requested state. */
const UNCHANGED = ['node.undrain', 'queue.resume']

const byApi = {
  async act({ action, id, input, subject }: Call, reason: string) {
    const path = pathOf({ subject, id, action })
    const plan = await post(`${path}?dry_run=true`, { ...input, reason })
    expect(plan).toMatchObject({ status: 200, body: { status: 'dry_run', audit_id: null } })
    const done = await post(path, { ...input, reason, confirm: plan.body.confirm })
    expect(done).toMatchObject({ status: 200, body: { audit_id: expect.any(String) } })
    return done.body as { readonly details: object }
  },
  undo: async (record: string) =>
    expect(await post(`/mgmt/v1/audit/${record}/revert`, {})).toMatchObject({ status: 200 }),
}

function credential() {
  return { Authorization: `Bearer ${token}` }
}

const byCommand: Means = {
  act({ action, id, input, subject }, reason) {
    const options = pairsOf(input).flatMap((pair) => ['--input', pair])
    return run(['act', subject, action, id, ...options, '--reason', reason, '--yes'])
  },
  undo(_record, { command }) {
    const words = wordsOf(command).slice(1)
    return run(words[0] === 'act' ? [...words, '--yes'] : words)
  },
}

/** Runs actions on the dashboard page of a node or queue. */
const byPage: Means = {
  async act({ action, id, input, subject }, reason) {
    const before = OFFERED_AFTER[`${subject}.${action}`]
    if (before !== undefined) await byApi.act({ subject, id, action: before, input: {} }, 'first')
    await visitor?.leave()
    visitor = await visit(browser, `${oak.url}/ui/settings`)
    await signIn(visitor, token)
    const { page } = visitor
    await page.goto(`${oak.url}/ui/${subject}s/${id}`)
    await openDialog(
      page,
      offered.find((one) => one.subject === subject && one.name === action),
    )
    const dialog = page.getByRole('dialog')
    for (const [name, value] of Object.entries(input)) {
      const field = dialog.getByLabel(new RegExp(`^${name.replaceAll('_', ' ')}`, 'i'))
      const isChoice = await field.evaluate(
        (one: { tagName: string } & HTMLElement) => one.tagName === 'SELECT',
      )
      await (isChoice ? field.selectOption(String(value)) : field.fill(String(value)))
    }
    await dialog.getByRole('textbox', { name: /^Reason/ }).fill(reason)
    const confirm = dialog.getByLabel(/To confirm/)
    if ((await confirm.count()) > 0) await confirm.fill(id.slice(id.indexOf('/') + 1))
    await dialog.locator('.do-it:enabled').click()
    await dialog.waitFor({ state: 'detached' })
  },
  async undo(record, { action, subject }) {
    // Restores the state from before the first of the two actions.
    if (Object.values(OFFERED_AFTER).includes(action) && subject === 'node') return
    await visitor?.page.getByRole('button', { name: 'Undo', exact: true }).click()
    await vi.waitFor(async () => {
      const { records } = (await oak.json('/mgmt/v1/audit', { headers: credential() })).body
      const found = records.find((one: { readonly id: string }) => one.id === record)
      expect(found.taken_back).toBeDefined()
    }, WAIT)
  },
}

/** Actions that the dashboard offers only after another action has been run. */
const OFFERED_AFTER: Readonly<Record<string, string>> = {
  'node.restore-log': 'log',
  'node.undrain': 'drain',
  'node.unsilence': 'silence',
  'queue.resume': 'pause',
}
/**
 * Actions that are not tested on the dashboard: other nodes cannot see a detached node, and
 * messages must be selected before they can be deleted. Jobs have their own pages and tests.
 */
const NOT_ON_PAGE = [
  'node.attach',
  'queue.delete-messages',
  'queue.job-cancel',
  'queue.job-erase',
  'queue.job-fork',
  'queue.job-retry',
  'queue.job-signal',
  'queue.update',
  'tags.cancel',
  'tags.erase',
  'tags.retry',
]

/** The title of the section of a node's page that offers the action. */
const PART_OF: Readonly<Record<string, RegExp>> = {
  'reload-settings': /^Settings/,
  'restore-log': /^Latest log lines/,
}

async function openDialog(page: Page, action: OfferedAction | undefined): Promise<void> {
  const button = page.getByRole('button', { name: `${action?.title}…`, exact: true }).first()
  await page.getByRole('heading', { level: 1 }).waitFor()
  const part = action?.rare === true ? /^More$/ : PART_OF[action?.name ?? '']
  if (part !== undefined) await page.locator('summary', { hasText: part }).click()
  await button.click()
}

const MEANS: Readonly<Record<string, Means>> = {
  'the page': byPage,
  'the API': byApi,
  'mpreg act': byCommand,
  'mpreg console': {
    act({ action, id, input, subject }, reason) {
      const pairs = [...pairsOf(input), `reason="${reason}"`].join(' ')
      return run(['console', '--yes', '-c', `config ${subject} "${id}" ${action} ${pairs}`])
    },
    undo: (record) => run(['console', '--yes', '-c', `config revert ${record}`]),
  },
}

function pathOf({ action, id, subject }: Omit<Call, 'input'>): string {
  return `/mgmt/v1/${subject}/${encodeURIComponent(id)}/${action}`
}

function post(path: string, body: object) {
  return oak.json(path, { method: 'POST', headers: credential(), body: JSON.stringify(body) })
}

async function run(args: readonly string[]): Promise<void> {
  const { code, stderr } = await mpreg(
    args.includes('--url') ? args : [...args, '--url', oak.url],
    {
      MPREG_MONITORING_TOKEN: token,
    },
  )
  expect(code, stderr).toBe(0)
}

function pairsOf(input: Call['input']): string[] {
  return Object.entries(input).flatMap(([name, value]) =>
    [value].flat().map((one) => `${name}=${one}`),
  )
}

/** Splits a printed command into words, as a shell does. */
function wordsOf(command: string): string[] {
  return [...command.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '')
}

it('has an example for each action', () => {
  const names = offered.map(({ name, subject }) => `${subject}.${name}`)
  // Actions on problems need an existing problem, so acknowledge.test.ts covers them.
  const others = names.filter((name) => !name.startsWith('problem.'))
  expect(others.toSorted()).toEqual(Object.keys(EXAMPLES).toSorted())
})

const each = Object.keys(EXAMPLES).flatMap((name) =>
  Object.keys(MEANS)
    .filter(
      (means) =>
        means !== 'the page' || (/^(?:node|queue)\./.test(name) && !NOT_ON_PAGE.includes(name)),
    )
    .map((means) => [name, means] as const),
)

it.each(each)(
  '%s by %s runs on the other node, is recorded, and can be undone',
  async (name, by) => {
    const [subject = '', action = ''] = name.split('.')
    const { input = {}, subject: make, undo: way } = EXAMPLES[name] as Example
    const { act, undo } = MEANS[by] as Means
    const reason = `tried by ${by} ${crypto.randomUUID()}`
    token = ADMINS.pop() ?? ''
    const id = await make()
    // Information about other nodes and clusters arrives gradually.
    await vi.waitFor(async () => {
      const plan = await post(`${pathOf({ subject, id, action })}?dry_run=true`, {
        ...input,
        reason,
      })
      expect(plan.body).toMatchObject({ status: 'dry_run' })
    }, WAIT)
    await act({ subject, id, action, input }, reason)
    const record = await vi.waitFor(async () => {
      const { records } = (await oak.json('/mgmt/v1/audit', { headers: credential() })).body
      const found = records.find((one: { reason: string | null }) => one.reason === reason)
      expect(found).toMatchObject({ action: name, actor: token, outcome: 'done' })
      return found
    }, WAIT)
    const undoneBy = offered.find((one) => `${one.subject}.${one.name}` === name)?.undone_by
    if (undoneBy && !UNCHANGED.includes(name)) expect(record.undo_call).not.toBeNull()
    if (record.undo_call === null || way === 'too late') return
    if (way === undefined) {
      await undo(record.id, record.undo_call)
      return
    }
    // This is the only token that all nodes know.
    token = TOKEN
    await byCommand.undo(record.id, record.undo_call)
  },
)
