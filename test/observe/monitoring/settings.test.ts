/**
 * Tests how an operator reads and reloads the settings of running nodes from any node of the
 * cluster.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { createNodeFromFile } from '../../../src/node/app/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const POLICY = ['--input', 'direction=import', '--input', 'max_hops=3']
const WAIT = { timeout: 60_000, interval: 50 }
const MANAGED = { mgmt_enabled: true, monitoring_token: TOKEN, gossip_interval: 0.25 }
const ends: (() => unknown)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

/**
 * Starts an embedded node that receives the requests, and a node with a settings file that the
 * requests are about.
 */
async function startPair() {
  const oak = await startMonitored({ name: 'oak', mgmtEnabled: true, monitoringToken: TOKEN })
  ends.push(oak.stop)
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-settings-'))
  ends.push(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'elm.json')
  const settings = { ...MANAGED, name: 'elm', log_level: 'CRITICAL', peers: [oak.node.url] }
  const write = (more: object) => writeFileSync(file, JSON.stringify({ ...settings, ...more }))
  write({})
  const elm = await createNodeFromFile(file)
  ends.push(() => elm.stop())
  await elm.start()
  await vi.waitFor(
    async () => expect((await oak.json('/mgmt/v1/nodes')).body.nodes).toHaveLength(2),
    WAIT,
  )
  const ask = (...words: readonly string[]) =>
    mpreg([...words, '--url', oak.url], { MPREG_MONITORING_TOKEN: TOKEN })
  const shown = async (name: string) => {
    const { body } = await oak.json('/mgmt/v1/nodes/elm/settings')
    return body.settings.settings.find((one: { name: string }) => one.name === name)
  }
  return { oak, elm, file, write, ask, shown }
}

describe('the settings of a node', () => {
  it('can be read through another node, with the source of each value and without secrets', async () => {
    const { ask, file, shown } = await startPair()
    expect(await shown('gossip_interval')).toEqual({
      name: 'gossip_interval',
      value: 0.25,
      from: `${file}, line 1`,
    })
    expect(await shown('monitoring_token')).toMatchObject({ value: '***' })
    expect(await shown('fabric_route_ttl_seconds')).toMatchObject({ value: 30, from: null })
    const { stdout } = await ask('node', 'settings', 'elm')
    expect(stdout).toContain('gossip_interval')
    expect(stdout).not.toContain(TOKEN)
    expect(stdout).not.toContain('fabric_route_ttl_seconds')
  })

  it('are compared with those of the other nodes', async () => {
    const { elm, oak } = await startPair()
    const { body } = await oak.json('/mgmt/v1/settings/differences')
    expect(body.unknown).toEqual([])
    const named = (name: string) =>
      body.differences.find((one: { name: string }) => one.name === name)
    expect(named('name')).toEqual({
      name: 'name',
      by_nature: true,
      values: [
        { value: 'oak', nodes: [oak.node.url] },
        { value: 'elm', nodes: [elm.url] },
      ],
    })
    expect(named('monitoring_require_token')).toMatchObject({ by_nature: false })
    expect(named('gossip_interval')).toBeUndefined()
  })

  it('are reloaded from their file, with a report of what took effect and what needs a restart', async () => {
    const { ask, elm, oak, shown, write } = await startPair()
    const reload = (...more: readonly string[]) =>
      ask('act', 'node', 'reload-settings', 'elm', '--yes', ...more)
    expect((await reload()).stdout).toContain('the settings file of elm has not changed')

    write({ fabric_route_tags: ['fast'], log_level: 'ERROR', cache_region: 'eu' })
    const text = 'fabric_route_tags, log_level. These need a restart: cache_region'
    expect((await reload('--dry-run')).stdout).toContain(`elm takes up ${text}`)
    expect(await shown('fabric_route_tags')).toMatchObject({ value: [] })
    expect((await reload()).stdout).toContain(`elm took up ${text}`)
    // Answers are cached for a moment.
    await vi.waitFor(
      async () => expect(await shown('fabric_route_tags')).toMatchObject({ value: ['fast'] }),
      WAIT,
    )
    expect(await shown('log_level')).toMatchObject({ value: 'ERROR' })
    expect(await shown('cache_region')).toMatchObject({ value: 'local' })

    // A reload resets what an operator has changed by hand to the values in the file.
    await ask('act', 'node', 'route-policy', 'elm', '--yes', ...POLICY)
    await vi.waitFor(
      async () =>
        expect(await shown('fabric_route_policy.max_hops')).toMatchObject({
          value: 3,
          from: 'changed while it runs',
        }),
      WAIT,
    )
    const { differences } = (await oak.json('/mgmt/v1/settings/differences')).body
    expect(differences).toContainEqual(
      expect.objectContaining({
        name: 'fabric_route_policy.max_hops',
        values: [
          { value: null, nodes: [oak.node.url] },
          { value: 3, nodes: [elm.url] },
        ],
      }),
    )
    expect((await reload()).stdout).toContain('elm took up fabric_route_policy')

    write({ fabric_route_tags: ['slow'], gossip_interval: 'often' })
    expect(await reload()).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/elm: its settings are unchanged.*gossip_interval: expected/),
    })
    expect(await shown('fabric_route_tags')).toMatchObject({ value: ['fast'] })
  })

  it('cannot be reloaded if there is no file', async () => {
    const { ask } = await startPair()
    expect(await ask('act', 'node', 'reload-settings', 'oak')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('without a settings file'),
    })
  })
})
