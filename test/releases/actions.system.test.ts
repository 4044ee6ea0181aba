/**
 * Tests actions on a node of an earlier release. Draining works as before, and any other action is
 * refused with the reason.
 */

import semver from 'semver'
import { afterEach, expect, it, vi } from 'vitest'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { startActor } from '../support/actor.ts'
import { tested } from '../support/matrix.ts'
import { startMonitored } from '../support/monitored-node.ts'
import { buildRelease, RELEASES } from './releases.ts'

const PATIENCE = { timeout: 60_000, interval: 100 }
const TOKEN = 'operators-only'
const stops: (() => Promise<void>)[] = []

afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop()
})

it.for(tested(...RELEASES))(
  'a node of %s performs an action or says why it cannot',
  async (version) => {
    const canDrain = version !== '0.1.0'
    const managed: SettingsInput = { mgmtEnabled: true, monitoringToken: TOKEN }
    const shared: SettingsInput = {
      clusterId: 'emea',
      enableDefaultQueue: true,
      gossipInterval: 0.3,
    }
    const oak = await startMonitored({ ...shared, ...managed, name: 'oak' })
    stops.push(oak.stop)
    const elm = await startActor(buildRelease(version).module('index.js'))
    stops.push(() => elm.end())
    await elm.start({
      ...shared,
      ...(canDrain && managed),
      host: '127.0.0.1',
      port: 0,
      monitoringPort: 0,
      logLevel: 'CRITICAL',
      name: 'elm',
      peers: [oak.node.url],
    })
    await elm.ask('queues', 'create', 'mails')

    const act = async (at: string, path: string, body: object = {}) => {
      const response = await fetch(`${at}/mgmt/v1/${path}`, {
        method: 'POST',
        headers: { Authorization: `Bearer ${TOKEN}`, 'Content-Type': 'application/json' },
        body: JSON.stringify(body),
      })
      return { status: response.status, body: await response.json() }
    }
    const id = encodeURIComponent(elm.url)
    const known = async () => (await oak.json('/mgmt/v1/nodes')).body.nodes
    await vi.waitFor(async () => expect(await known()).toHaveLength(2), PATIENCE)
    if (semver.gte(version, '0.3.0')) {
      await expect
        .poll(() => act(oak.url, 'queue/mails/pause'), { ...PATIENCE, interval: 2000 })
        .toMatchObject({ status: 200 })
      expect(await oak.json(`/mgmt/v1/nodes/${id}/settings`)).toMatchObject({ status: 200 })
    } else {
      await vi.waitFor(
        async () =>
          expect(await act(oak.url, 'queue/mails/pause')).toMatchObject({
            status: 409,
            body: { error: { message: expect.stringMatching(/mails is on .*older version/) } },
          }),
        PATIENCE,
      )
      for (const name of ['reload-settings', 'restart'])
        expect(await act(oak.url, `node/${id}/${name}`)).toMatchObject({
          body: { error: { message: expect.stringContaining('older version') } },
        })
      expect(await oak.json(`/mgmt/v1/nodes/${id}/settings`)).toMatchObject({
        status: 404,
        body: { error: { message: expect.stringMatching(/^the settings of \S+ are not known/) } },
      })
      expect((await oak.json('/mgmt/v1/settings/differences')).body.unknown).toEqual([elm.url])
    }
    const drain = () => act(oak.url, `node/${id}/drain`)
    if (!canDrain) {
      expect(await drain()).toMatchObject({
        status: 409,
        body: { error: { message: expect.stringContaining('older version') } },
      })
      return
    }
    // Until the node has learned that the other node is healthy, it considers itself the last one.
    await vi.waitFor(
      async () =>
        expect(await drain()).toMatchObject({
          status: 200,
          body: { details: { node_id: elm.url } },
        }),
      PATIENCE,
    )
    expect(await act(oak.url, `node/${id}/undrain`)).toMatchObject({ status: 200 })
    const own = encodeURIComponent(oak.node.url)
    await vi.waitFor(
      async () =>
        expect(await act(elm.monitoringUrl, `node/${own}/drain`)).toMatchObject({
          status: 200,
          body: { status: 'applied', details: { drain: { left: [] } } },
        }),
      PATIENCE,
    )
    expect(await act(elm.monitoringUrl, `node/${own}/drain`, { enabled: false })).toMatchObject({
      status: 200,
      body: { details: { drain: null } },
    })
  },
)
