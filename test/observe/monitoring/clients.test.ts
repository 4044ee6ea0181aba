/**
 * Tests listing the connected clients, and how an operator frees the messages that a hung consumer
 * holds. It uses real nodes, and sends the requests to a node other than the client's.
 */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { createRealEnv, type Env, type LogScope, silentLog } from '../../../src/core/base/index.ts'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { OwnClients } from '../../../src/node/management/clients/own-clients.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { stallFreeEnv } from '../../support/stall-free-env.ts'

const TOKEN = 'operators-only'
const OPERATOR = { Authorization: `Bearer ${TOKEN}` }
const WAIT = { timeout: 60_000, interval: 50 }
const running: { stop(): Promise<unknown> }[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(env: Env, name: string, settings: SettingsInput): Promise<MonitoredNode> {
  const given = { name, mgmtEnabled: true, monitoringToken: TOKEN, enableDefaultQueue: true }
  const one = await startMonitored({ ...given, ...settings }, undefined, { env })
  running.push(one)
  return one
}

async function connected(url: string, program: string, warnings: string[] = []): Promise<Client> {
  const log: LogScope = {
    ...silentLog,
    warn: (line) => void warnings.push(line),
    scope: () => log,
  }
  const named = { program, pid: 4711, host: 'host-3' }
  const client = await connect({ url, env: createRealEnv({ log }), program: named })
  running.push({ stop: () => client.close() })
  return client
}

const queuesOf = ({ node }: MonitoredNode) => node.queues as NonNullable<Node['queues']>

/** Starts two nodes, and a client of oak that holds one message from oak and two from elm. */
async function hungMailer() {
  const env = stallFreeEnv()
  const oak = await start(env, 'oak', {})
  const elm = await start(env, 'elm', { peers: [oak.node.url] })
  await addQueue(oak.node, 'letters')
  await addQueue(elm.node, 'mails')
  for (const payload of [1, 2]) await queuesOf(elm).sendAnywhere('mails', payload)
  await queuesOf(oak).sendAnywhere('letters', 1)
  await vi.waitFor(
    async () =>
      expect((await oak.json('/mgmt/v1/catalog?type=queues')).body.queues).toHaveLength(2),
    WAIT,
  )

  const warnings: string[] = []
  const mailer = await connected(oak.node.url, 'mailer', warnings)
  await connected(elm.node.url, 'other')
  await mailer.subscribe(['mails.#', 'letters.#'], () => {})
  const hang = () => new Promise<never>(() => {})
  mailer.consume('mails', hang, { concurrency: 2 })
  mailer.consume('letters', hang)

  const listed = async (query = '') => (await elm.json(`/mgmt/v1/clients${query}`)).body
  await vi.waitFor(async () => {
    const [client] = (await listed('?text=mailer')).clients
    expect(client.in_hand.map((one: { messages: number }) => one.messages).sort()).toEqual([1, 2])
  }, WAIT)
  // Each node refreshes its table of nodes once a second, and asks only the nodes in it.
  await vi.waitFor(
    async () => expect((await oak.json('/mgmt/v1/clients')).body.answered).toBe(2),
    WAIT,
  )
  const [{ client_id: id, cluster_id: cluster }] = (await listed('?text=mailer')).clients
  const disconnect = (query: string, body: object, through = elm) =>
    through.json(`/mgmt/v1/client/${encodeURIComponent(`${cluster}/${id}`)}/disconnect${query}`, {
      method: 'POST',
      headers: OPERATOR,
      body: JSON.stringify(body),
    })
  return { disconnect, elm, listed, mailer, oak, warnings }
}

it('lists a client with what it holds, and releases that to other clients when it is disconnected', async () => {
  const { disconnect, elm, listed, mailer, oak, warnings } = await hungMailer()
  const { clients, connected: count } = await listed('?text=MAILER%204711')
  expect({ count, clients }).toMatchObject({
    count: 1,
    clients: [
      {
        node_name: 'oak',
        address: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
        program: 'mailer 4711 on host-3',
        credential: null,
        subscriptions: 2,
        in_hand: expect.arrayContaining([
          expect.objectContaining({ queue: 'letters', messages: 1, node_id: oak.node.url }),
          expect.objectContaining({ queue: 'mails', messages: 2, node_id: elm.node.url }),
        ]),
      },
    ],
  })
  expect((await listed()).clients).toHaveLength(2)
  expect((await listed('?node=elm')).clients).toMatchObject([{ program: 'other 4711 on host-3' }])
  expect((await elm.json('/mgmt/v1/clients?node=ash')).status).toBe(404)
  const table = await mpreg(['monitor', 'clients', '--node', 'oak'], {
    MPREG_MONITORING_URL: elm.url,
  })
  expect(table.stdout).toContain('2 of mails')

  const [{ address }] = clients
  const planned = (await disconnect('?dry_run=true', {})).body
  expect(planned.summary).toContain(`mailer 4711 on host-3 (${address}) is disconnected`)
  expect(planned.summary).toContain('2 messages of mails go back to the queue')
  expect(planned.summary).toContain('1 message of letters goes back to the queue')
  expect(mailer.state).toBe('connected')

  const { body } = await disconnect('', { reason: 'hangs since noon' })
  expect(body.summary).toContain('2 messages of mails went back to the queue')
  expect(body.details).toEqual({ messages: 3 })
  await vi.waitFor(
    () =>
      expect(warnings).toContain(
        `${oak.node.url} closed the connection: disconnected by an operator: hangs since noon`,
      ),
    WAIT,
  )
  const again = await queuesOf(elm).get('mails')?.receive({ subscriberId: 'heir', max: 2 })
  expect(again?.map(({ attempt }) => attempt)).toEqual([2, 2])

  const { records } = (await elm.json('/mgmt/v1/audit', { headers: OPERATOR })).body
  expect(records[0]).toMatchObject({
    action: 'client.disconnect',
    outcome: 'done',
    reason: 'hangs since noon',
  })
  expect((await disconnect('', {})).body.error.message).toContain('is no longer connected')
})

/** Makes the next query about clients fail. An action asks the other node before its own. */
function failNextQuery(): void {
  const list = vi.spyOn(OwnClients.prototype, 'list').mockImplementationOnce(() => {
    throw new Error('no answer')
  })
  onTestFinished(() => list.mockRestore())
}

const UNANSWERED =
  'elm did not answer or could not be asked, so any messages that the client holds from queues there return only when the acknowledgement timeout ends'

it('names a node that did not answer in the preview, and asks it again for the disconnect', async () => {
  const { disconnect, oak } = await hungMailer()
  failNextQuery()
  // The requests go to the client's node, because a forwarded order clears its cache anyway.
  expect((await disconnect('?dry_run=true', {}, oak)).body.summary).toContain(UNANSWERED)
  const { body } = await disconnect('', {}, oak)
  expect(body.summary).not.toContain(UNANSWERED)
  expect(body.details).toEqual({ messages: 3 })
})

it('disconnects a client although a node does not answer, and names that node', async () => {
  const { disconnect } = await hungMailer()
  failNextQuery()
  const { body } = await disconnect('', {})
  expect(body.summary).toContain(UNANSWERED)
  expect(body.details).toEqual({ messages: 1 })
})
