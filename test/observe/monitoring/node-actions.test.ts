/**
 * Tests operator actions on the links, routes and announcements of a node, with real nodes. Each
 * request goes to another node of the same cluster.
 */
import { afterEach, expect, it, vi } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { bridgedTo } from '../../../src/tools/testing/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const TOKEN = 'operators-only'
const OPERATOR = { Authorization: `Bearer ${TOKEN}` }
const WAIT = { timeout: 60_000, interval: 50 }
const running: MonitoredNode[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(name: string, settings: SettingsInput): Promise<MonitoredNode> {
  const given = { name, mgmtEnabled: true, monitoringToken: TOKEN }
  // The short grace period lets other nodes readmit this node quickly.
  const one = await startMonitored({ ...given, goodbyeReconnectGraceSeconds: 0.2, ...settings })
  running.push(one)
  return one
}

async function act(at: MonitoredNode, path: string, body: object = {}) {
  const init = { method: 'POST', headers: OPERATOR, body: JSON.stringify(body) }
  return (await at.json(`/mgmt/v1/${path}`, init)).body
}

it('an action runs on the node that it concerns, whichever node receives the request', async () => {
  const ash = await start('ash', bridgedTo('beta', ['alpha']))
  const oak = await start('oak', { ...bridgedTo('alpha', ['beta']), peers: [ash.node.url] })
  const elm = await start('elm', { ...bridgedTo('alpha', []), peers: [oak.node.url] })
  const routesAtElm = () => elm.node.explainRoute('beta').candidates
  const statusOfOak = async () => {
    const { nodes } = (await elm.json('/mgmt/v1/nodes')).body
    return nodes.find(({ name }: { readonly name: string }) => name === 'oak')?.status ?? 'gone'
  }
  await vi.waitFor(() => expect(routesAtElm()).toHaveLength(1), WAIT)
  await vi.waitFor(async () => expect(await statusOfOak()).toMatch(/healthy|degraded/), WAIT)

  // A node can be queried only a moment after it becomes known.
  const isRefreshed = { summary: expect.stringMatching(/^oak announced \d+ things again/) }
  await vi.waitFor(
    async () => expect(await act(elm, 'node/oak/refresh-catalog')).toMatchObject(isRefreshed),
    WAIT,
  )
  // The shorter path applies to the node that receives the request, unless the body names another
  // node.
  expect(await act(elm, 'catalog/refresh', { node_id: 'oak' })).toMatchObject(isRefreshed)

  await act(elm, 'node/oak/withdraw-routes', { destination_cluster: 'beta' })
  await vi.waitFor(() => expect(routesAtElm()).toHaveLength(0), WAIT)
  await act(elm, 'node/oak/recompute-routes')
  await vi.waitFor(() => expect(routesAtElm()).toHaveLength(1), WAIT)

  const switched = await act(elm, 'node/oak/link-state', { mode: 'prefer' })
  expect((await oak.json('/routing/link-state')).body.link_state).toMatchObject({ mode: 'prefer' })
  await act(elm, 'node/oak/link-state', switched.undo.input)
  expect((await oak.json('/routing/link-state')).status).toBe(503)

  const ruled = await act(elm, 'node/oak/namespace-policy', { rules: [{ namespace: 'secret' }] })
  expect(ruled.summary).toBe('oak has 1 namespace rule in place of 0')

  const closed = await act(elm, 'node/oak/disconnect', { peer: 'ash', reason: 'hangs' })
  expect(closed).toMatchObject({ details: { links: 1 }, undo: { action: 'dial' } })
  await act(elm, 'node/oak/dial', closed.undo.input)

  // Oak has the only link to the other cluster.
  expect((await act(elm, 'node/oak/detach')).error).toMatchObject({
    code: 'conflict',
    reason: 'force_needed',
  })
  const detached = await act(elm, 'node/oak/detach', { force: true })
  expect(detached.undo.command).toContain(`--url ${oak.url}`)
  await vi.waitFor(async () => expect(await statusOfOak()).not.toMatch(/healthy|degraded/), WAIT)
  expect((await act(oak, `node/${encodeURIComponent(oak.node.url)}/attach`)).status).toBe(
    'accepted',
  )
  await vi.waitFor(async () => expect(await statusOfOak()).toMatch(/healthy|degraded/), WAIT)
  await vi.waitFor(() => expect(routesAtElm()).toHaveLength(1), WAIT)
})
