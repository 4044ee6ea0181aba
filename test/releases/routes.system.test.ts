/** Release 0.5.0 refuses kinds of work that it does not know, and routes are such a kind. */
import { expect, it, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { serve } from '../support/http-server.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

it('serves routes only to those who ask for them, beside a node of release 0.5.0', async () => {
  const released: typeof present = await import(buildRelease('0.5.0').module('index.js'))
  const settings = { monitoringEnabled: true, monitoringRequireToken: false, gossipInterval: 0.25 }
  const newer = await startNode(present, settings)
  const older = await startNode(released, { ...settings, peers: [newer.url] })
  newer.register('price', () => 7)
  const { url } = await serve((_request, response) => {
    void newer.call('price').then(() => response.end())
  })
  const ask = async (node: present.Node, path: string) =>
    (await fetch(`${node.monitoringUrl}/mgmt/v1${path}`)).text()
  await vi.waitFor(
    async () => {
      for (const id of [7, 8, 9]) await fetch(`${url}/orders/${id}`)
      expect(await ask(older, '/work?all=true')).toContain('"name":"price"')
      // A time step can end among the first requests, before their path has become a name.
      expect(await ask(newer, '/work?kind=route')).toContain('GET /orders/:id')
    },
    { timeout: 60_000, interval: 500 },
  )
  const ROUTE = '"kind":"route","name":"GET /orders/:id"'
  expect(await ask(older, '/work?all=true')).not.toContain(ROUTE)
  expect(await ask(newer, '/work?all=true')).not.toContain(ROUTE)
  expect(await ask(newer, '/work?routes=true')).toContain(ROUTE)
  expect(await ask(newer, '/work?kind=route')).toMatch(/"answered":2.*"GET \/orders\/:id"/)
  expect(await ask(newer, '/work/graph?routes=true')).toContain('"to":"route:GET /orders/:id"')
  const metrics = await (await fetch(`${newer.monitoringUrl}/metrics/prometheus`)).text()
  expect(metrics).toMatch(/^mpreg_http_route_requests_total\{.*route="GET \/orders\/:id"/m)
}, 300_000)
