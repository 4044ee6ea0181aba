/**
 * Twenty users run a thousand actions concurrently, and some lose their connection and retry. No
 * action may be lost or run twice.
 */
import { request } from 'node:http'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const ACTIONS = 1_000
const PEOPLE = 20
/** One in this many actions is requested by a client that disconnects before the response. */
const CUT_EVERY = 3
/**
 * The test needs many admin tokens because each may make only a limited number of changes per
 * minute.
 */
const ADMINS = Array.from({ length: ACTIONS }, (_, number) => `admin-${number}`)

let oak: MonitoredNode
let elm: MonitoredNode

beforeAll(async () => {
  const start = (name: string, settings: SettingsInput) =>
    startMonitored({
      name,
      mgmtEnabled: true,
      enableDefaultQueue: true,
      authTokens: Object.fromEntries(ADMINS.map((admin) => [admin, admin])),
      tokenRights: Object.fromEntries(ADMINS.map((admin) => [admin, { role: 'admin' as const }])),
      peerAuthTokens: { nodes: 'of-nodes' },
      peerAuthToken: 'of-nodes',
      ...settings,
    })
  oak = await start('oak', {})
  elm = await start('elm', { peers: [oak.node.url] })
})

afterAll(async () => {
  await elm.stop()
  await oak.stop()
})

function sendAndLeave(url: string, headers: Record<string, string>, body: string): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const sent = request(url, { method: 'POST', headers })
  sent.on('error', () => {}).on('close', () => resolve())
  sent.on('finish', () => sent.destroy())
  sent.end(body)
  return promise
}

it('each action moves its own dead letter once, and has one audit record', async () => {
  const { get, sendAnywhere } = elm.node.queues as NonNullable<Node['queues']>
  await elm.node.declareQueue('mails', { deadLetterMaxReceives: 1 })
  const queue = get('mails')
  const ids: string[] = []
  for (let number = 0; number < ACTIONS; number++) {
    await sendAnywhere('mails', { number })
    const [message] = (await queue?.receive({ subscriberId: 'mailer' })) ?? []
    const id = message?.message_id ?? ''
    await queue?.durably.reject(id, 'mailer', { detail: 'timeout', requeue: false })
    ids.push(id)
  }
  await vi.waitFor(
    async () => expect((await oak.json('/mgmt/v1/queues/default-cluster/mails')).status).toBe(200),
    { timeout: 60_000 },
  )

  async function redrive(number: number): Promise<void> {
    const path = '/mgmt/v1/queue/mails/redrive'
    const headers = {
      Authorization: `Bearer ${ADMINS[number]}`,
      'Idempotency-Key': `key-${number}`,
    }
    const body = JSON.stringify({ message_ids: [ids[number]], reason: `number ${number}` })
    if (number % CUT_EVERY === 0) await sendAndLeave(`${oak.url}${path}`, headers, body)
    const answer = await oak.json(path, { method: 'POST', headers, body })
    expect(answer.body).toMatchObject({ summary: '1 message went back to mails' })
  }
  const left = ids.keys()
  await Promise.all(
    Array.from({ length: PEOPLE }, async () => {
      for (const number of left) await redrive(number)
    }),
  )

  expect(queue?.statistics()).toMatchObject({ current_queue_size: ACTIONS, dead_letters: 0 })
  const headers = { Authorization: `Bearer ${ADMINS[0]}` }
  const { records } = (await oak.json('/mgmt/v1/audit?limit=1000', { headers })).body
  const reasons = records.map(({ reason }: { readonly reason: string }) => reason)
  expect(new Set(reasons).size).toBe(ACTIONS)
  expect(reasons).toHaveLength(ACTIONS)
})
