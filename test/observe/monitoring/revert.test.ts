/** Tests undoing a change through a node that had nothing to do with it. */
import { afterEach, expect, it, vi } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const WAIT = { timeout: 60_000, interval: 50 }
const running: MonitoredNode[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(name: string, settings: SettingsInput = {}) {
  const managed = { mgmtEnabled: true, monitoringToken: TOKEN, enableDefaultQueue: true }
  const one = await startMonitored({ name, ...managed, ...settings })
  running.push(one)
  return one
}

it('an undo needs no mgmt_enabled if the change did not need it', async () => {
  const oak = await start('oak', { mgmtEnabled: false })
  const post = (path: string, body: object = {}) =>
    oak.json(`/mgmt/v1/${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    })
  const silenced = await post('cluster/default-cluster/silence', { reason: 'new disks' })
  expect(silenced).toMatchObject({ status: 200 })
  expect(await post(`audit/${silenced.body.audit_id}/revert`)).toMatchObject({ status: 200 })
  const { silences } = (await oak.json('/mgmt/v1/silences')).body
  expect(silences).toEqual([])
})

it('an undo runs once on the node that owns the subject, and the audit record says so', async () => {
  const oak = await start('oak')
  const elm = await start('elm', { peers: [oak.node.url] })
  await addQueue(elm.node, 'mails')
  const post = async (path: string, body: object = {}) =>
    oak.json(`/mgmt/v1/${path}`, {
      method: 'POST',
      headers: { Authorization: `Bearer ${TOKEN}`, 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    })
  const isPaused = async () =>
    (await elm.json('/mgmt/v1/queues/default-cluster/mails')).body.queue.paused
  await vi.waitFor(
    async () => expect(await post('queue/mails/pause')).toMatchObject({ status: 200 }),
    WAIT,
  )
  const listed = async () =>
    (await oak.json('/mgmt/v1/audit', { headers: { Authorization: `Bearer ${TOKEN}` } })).body
      .records
  const paused = (await listed()).find((one: { action: string }) => one.action === 'queue.pause')
  const revert = (...more: readonly string[]) =>
    mpreg(['audit', 'revert', paused.id, '--url', oak.url, ...more], {
      MPREG_MONITORING_TOKEN: TOKEN,
    })
  expect((await revert('--dry-run')).stdout).toContain('Nothing was changed')
  expect(await isPaused()).toBe(true)
  expect(await revert('--reason', 'too early')).toMatchObject({ code: 0 })
  await vi.waitFor(async () => expect(await isPaused()).toBe(false), WAIT)
  expect(await listed()).toContainEqual(
    expect.objectContaining({
      id: paused.id,
      taken_back: expect.objectContaining({ actor: 'monitoring_token' }),
    }),
  )
  // Applications pause queues by calling a function. That can be undone in the same way.
  await elm.node.call('queue_pause', 'mails')
  // For a moment, oak serves the previous answer of elm from its cache.
  const called = await vi.waitFor(async () => {
    const [latest] = await listed()
    expect(latest).toMatchObject({ action: 'queue.pause', undo: 'mpreg queue resume mails' })
    return latest
  }, WAIT)
  expect(await post(`audit/${called.id}/revert`)).toMatchObject({ status: 200 })
  expect(await post(`audit/${paused.id}/revert`)).toMatchObject({
    status: 409,
    body: { error: { message: expect.stringContaining('has already undone it') } },
  })
})
