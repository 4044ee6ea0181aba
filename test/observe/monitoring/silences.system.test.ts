/** Tests acknowledging and silencing problems on nodes other than those that see them. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished } from 'vitest'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { httpSink } from './http-sink.ts'
import { unreachable } from './unreachable.ts'

/** Nodes evaluate their facts every five seconds, and query each other just as often. */
const PATIENCE = { timeout: 60_000, interval: 250 }
const running: MonitoredNode[] = []

afterEach(async () => {
  for (const one of running.splice(0)) await one.stop()
})

async function start(name: string, peers: readonly string[]): Promise<MonitoredNode> {
  const one = await startMonitored({ name, clusterId: 'oak', peers })
  running.push(one)
  return one
}

it('a problem can be acknowledged or silenced on all nodes by API and command, with an expiry, until that is undone', async () => {
  const [port] = await freePorts(1)
  const till = await start('till', [])
  const front = await start('front', [till.node.url, `ws://127.0.0.1:${port}`])
  await expect.poll(() => unreachable(till), PATIENCE).toMatchObject({ acknowledged: null })
  const { id = '' } = (await unreachable(till)) ?? {}
  const order = async (path: string, body: object = {}) =>
    till.json(`/mgmt/v1/${path}`, { method: 'POST', body: JSON.stringify(body) })
  const act = (...words: readonly string[]) => mpreg(['act', ...words, '--yes', '--url', till.url])
  const shown = (about: object) =>
    Promise.all(
      [till, front].map((node) =>
        expect.poll(() => unreachable(node), PATIENCE).toMatchObject(about),
      ),
    )

  const known = { minutes: 30, reason: 'known since Monday' }
  const { body: acknowledged } = await order(`problem/${id}/acknowledge`, known)
  expect(acknowledged).toMatchObject({
    status: 'applied',
    undo: { command: `mpreg act problem unacknowledge ${id}` },
  })
  await shown({
    acknowledged: {
      ...{ by: 'the machine of till', note: 'known since Monday' },
      until: expect.closeTo(Date.now() / 1000 + 1_800, -2),
    },
  })
  const takenBack = await act('problem', 'unacknowledge', id)
  expect(takenBack).toMatchObject({ code: 0, stderr: expect.stringContaining('known since') })
  await shown({ acknowledged: null })

  expect((await order('node/front/silence')).body.error.message).toContain('give a "reason"')
  const silenced = await act('node', 'silence', 'front', '--reason', 'new disk')
  expect(silenced.stdout).toBe('Problems of front notify nobody for 1 hour.\n')
  expect(silenced.stderr).toContain('mpreg act node unsilence ws://')
  await shown({ silenced: { by: 'the machine of till', reason: 'new disk', subject: 'node' } })
  // On a busy machine, a node that was starved of CPU shows up as another problem for a few
  // seconds.
  await expect
    .poll(() => mpreg(['doctor', '--url', till.url]), PATIENCE)
    .toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^healthy, apart from[\s\S]*silenced by the machine of till until .*: new disk/,
      ),
    })
  const lab = await start('lab', [front.node.url])
  await expect
    .poll(async () => (await lab.json('/mgmt/v1/silences')).body.silences, PATIENCE)
    .toMatchObject([{ subject: 'node', id: front.node.url }])

  const { body: ended } = await order('node/front/unsilence')
  expect(ended.undo).toMatchObject({ action: 'silence', input: { reason: 'new disk' } })
  await expect.poll(async () => (await unreachable(front))?.silenced, PATIENCE).toBeUndefined()
  await expect
    .poll(async () => (await lab.json('/mgmt/v1/silences')).body.silences, PATIENCE)
    .toEqual([])
  expect((await mpreg(['doctor', '--url', till.url])).code).toBe(1)
  expect((await act('kind', 'silence', 'seed_unreachabel', '--reason', 'x')).stderr).toContain(
    'Did you mean seed_unreachable?',
  )
})

it('an alert sends no notification while its cluster is silenced, but does afterwards if it is still firing', async () => {
  await using sink = await httpSink()
  const alerting = {
    channels: [{ channel_id: 'hook', backend: 'webhook', config: { webhook_url: sink.url } }],
    routing_rules: [{ rule_id: 'all', target_channels: ['hook'] }],
  } as const
  const node = await startMonitored(
    { name: 'till', clusterId: 'oak', alerting },
    (one) => one.register('price', () => Promise.reject(new Error('no such price'))),
    { logSink: () => {} },
  )
  running.push(node)
  const order = async (path: string, body: object = {}) =>
    node.json(`/mgmt/v1/${path}`, { method: 'POST', body: JSON.stringify(body) })
  expect((await order('cluster/oak/silence', { reason: 'new prices' })).status).toBe(200)
  for (let call = 0; call < 30; call++) await node.node.call('price').catch(() => {})
  const alerts = async () => (await node.json('/alerts')).body.active_alerts
  await expect
    .poll(alerts, PATIENCE)
    .toContainEqual(expect.objectContaining({ metric_name: 'error_rate_percent' }))
  await expect
    .poll(async () => (await node.json('/mgmt/v1/problems')).body.problems, PATIENCE)
    .toContainEqual(expect.objectContaining({ silenced: expect.anything() }))
  // Every alert is held back for up to 15 s, so an earlier check would prove nothing.
  const ageOfAlert = async () => Date.now() / 1000 - ((await alerts())[0]?.timestamp ?? Number.NaN)
  await expect.poll(ageOfAlert, PATIENCE).toBeGreaterThan(16)
  expect(sink.posted).toEqual([])
  await order('cluster/oak/unsilence')
  await expect.poll(() => sink.posted.length, PATIENCE).toBeGreaterThan(0)
})

it('a silence survives a restart of the only node if that node has storage', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-silences-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const settings = { name: 'till', persistenceConfig: { mode: 'sqlite', dataDir } } as const
  const first = await startMonitored(settings)
  running.push(first)
  const order = { method: 'POST', body: JSON.stringify({ reason: 'new time server' }) }
  expect((await first.json('/mgmt/v1/kind/clock_skewed/silence', order)).status).toBe(200)
  const { silences } = (await first.json('/mgmt/v1/silences')).body
  await first.stop()
  const second = await startMonitored(settings)
  running.splice(0, 1, second)
  expect((await second.json('/mgmt/v1/silences')).body.silences).toEqual(silences)
  expect(silences).toMatchObject([{ id: 'clock_skewed', reason: 'new time server' }])
})
