/** Tests changing and reading the log of a node through another node. */
import { afterEach, expect, it, vi } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const TOKEN = 'operators-only'
const OPERATOR = { Authorization: `Bearer ${TOKEN}` }
const WAIT = { timeout: 60_000, interval: 50 }
const running: MonitoredNode[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(name: string, settings: SettingsInput = {}): Promise<MonitoredNode> {
  const given = { name, mgmtEnabled: true, monitoringToken: TOKEN, monitoringRequireToken: true }
  const one = await startMonitored({ ...given, ...settings }, undefined, { logSink: () => {} })
  running.push(one)
  return one
}

it('a node logs in more detail for a limited time, and another node shows its lines', async () => {
  const oak = await start('oak')
  await start('elm', { peers: [oak.node.url], monitoringLocalAccess: false })
  const read = async (query = '', headers: Record<string, string> = OPERATOR) =>
    oak.json(`/mgmt/v1/nodes/elm/log${query}`, { headers })
  const act = async (action: string, body: object = {}) =>
    (
      await oak.json(`/mgmt/v1/node/elm/${action}`, {
        method: 'POST',
        headers: OPERATOR,
        body: JSON.stringify(body),
      })
    ).body
  await vi.waitFor(async () => expect((await read()).status).toBe(200), WAIT)
  expect((await read()).body.log).toMatchObject({ level: 'CRITICAL', until: null, lines: [] })

  const changed = await act('log', { level: 'DEBUG', reason: 'calls hang' })
  expect(changed).toMatchObject({
    summary: 'elm logs lines from DEBUG on for 10 minutes',
    undo: { action: 'restore-log' },
  })
  await vi.waitFor(async () => {
    const { log } = (await read('?level=debug&scope=fabric.membership')).body
    expect(log).toMatchObject({ level: 'DEBUG', until: changed.details.until })
    expect(log.lines[0]).toMatchObject({ level: 'DEBUG', scope: 'fabric.membership' })
  }, WAIT)
  expect(await read('?level=loud')).toMatchObject({ status: 400 })
  // Without a token, local applications may read the log of oak, but not that of elm.
  expect((await oak.json('/mgmt/v1/nodes/oak/log')).status).toBe(200)
  expect(await read('', {})).toMatchObject({ status: 403 })

  expect((await act('restore-log')).summary).toBe('elm logs lines from CRITICAL on again')
  const { records } = (await oak.json('/mgmt/v1/audit', { headers: OPERATOR })).body
  expect(records).toMatchObject([
    { action: 'node.restore-log' },
    { action: 'node.log', reason: 'calls hang' },
  ])
})
