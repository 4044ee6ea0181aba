/** Real nodes whose timers of a second or more fire only when a test says so. */

import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { REPORT_FUNCTION } from '../../../src/core/wire/index.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'

const PATIENTLY = { timeout: 30_000 }

async function started(settings: SettingsInput = {}) {
  const real = createRealEnv({ log: silentLog })
  const held = new Set<{ ms: number; run: () => void }>()
  const holding = (kind: 'after' | 'every') => (ms: number, run: () => void) => {
    if (ms < 1_000) return real.timers[kind](ms, run)
    const timer = { ms, run }
    held.add(timer)
    return () => void held.delete(timer)
  }
  const timers = { ...real.timers, after: holding('after'), every: holding('every') }
  const errors: string[] = []
  const node = await createNode(
    {
      host: '127.0.0.1',
      port: 0,
      monitoringPort: 0,
      logLevel: 'ERROR',
      ...settings,
    },
    { env: { ...real, timers }, logSink: (line) => void errors.push(line) },
  )
  onTestFinished(() => node.stop())
  await node.start()
  return {
    node,
    held,
    errors,
    isLoaded: () => node.debugManagement() !== undefined,
    fire(msMax: number) {
      for (const { ms, run } of [...held]) if (ms <= msMax) run()
    },
  }
}

describe('a node that loads its monitoring late', { timeout: 60_000 }, () => {
  it('explains itself at once, and loads the rest after a second', async () => {
    const { fire, isLoaded, node } = await started()
    expect(node.diagnosis()).toMatchObject({ node_id: node.url, alerts: [] })
    expect(node.explain.topic('news')).toMatchObject({ kind: 'topic', name: 'news' })
    expect(isLoaded()).toBe(false)
    fire(1_000)
    await expect.poll(isLoaded, PATIENTLY).toBe(true)
  })

  it('answers its first request, and has counted the work from before it', async () => {
    const { fire, node } = await started()
    node.register('add', (a: number, b: number) => a + b)
    await node.call('add', 1, 2)
    expect((await fetch(`${node.monitoringUrl}/readyz`)).status).toBe(200)
    // The counters advance at the end of an interval.
    fire(10_000)
    const metrics = async () => (await fetch(`${node.monitoringUrl}/metrics/prometheus`)).text()
    await expect.poll(metrics, PATIENTLY).toContain('mpreg_function_calls_total{function="add"} 1')
  })

  it('answers the first request to a mounted dashboard', async () => {
    const token = 'a-token-of-sufficient-length-0123456789'
    const { node } = await started({ monitoringToken: token })
    const server = createServer()
    onTestFinished(() => void server.close())
    node.attach(server, { dashboard: '/admin' })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/admin/mgmt/v1/nodes`
    const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } })
    expect(await response.text()).toContain(node.url)
  })

  it('says that a mounted dashboard needs a token, also to a local caller', async () => {
    const { node } = await started()
    const server = createServer()
    onTestFinished(() => void server.close())
    node.attach(server, { dashboard: '/admin' })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/admin/mgmt/v1/nodes`
    expect(await (await fetch(url)).text()).toContain(
      'set monitoring_token (an attached dashboard always needs a token)',
    )
  })

  it('answers the first question of the kind that nodes ask', async () => {
    const { node } = await started({ drainSeconds: 4321 })
    expect(await node.call(REPORT_FUNCTION, 'chosenSettings', 'null')).toContain('4321')
  })

  it('loads it for its first link to another node', async () => {
    const first = await started()
    const second = await started({ peers: [first.node.url] })
    await expect.poll(() => first.isLoaded() && second.isLoaded(), PATIENTLY).toBe(true)
  })

  it('does not start if its monitoring port is taken', async () => {
    const monitoringPort = Number(new URL((await started()).node.monitoringUrl ?? '').port)
    await expect(started({ monitoringPort })).rejects.toMatchObject({ name: 'MonitorListenError' })
  })

  it.each(['before', 'during'])('leaves nothing running if it stops %s the load', async (when) => {
    const { errors, held, isLoaded, node } = await started()
    const timers = [...held].filter(({ ms }) => ms === 1_000)
    const stopping = node.stop()
    if (when === 'during') for (const { run } of timers) run()
    await stopping
    expect(isLoaded()).toBe(when === 'during')
    expect([...held, ...errors]).toEqual([])
  })

  it('with storage, does so only after a clean stop with the same release', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-late-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const [dataDir, snapshot] = [path.join(folder, 'data'), path.join(folder, 'snapshot')]
    async function isLate(release: string): Promise<boolean> {
      const { isLoaded, node } = await started({
        release,
        persistenceConfig: { mode: 'sqlite', dataDir },
      })
      const wasLoaded = isLoaded()
      rmSync(snapshot, { force: true, recursive: true })
      cpSync(dataDir, snapshot, { recursive: true })
      await node.stop()
      expect(isLoaded()).toBe(true)
      return !wasLoaded
    }
    const found: boolean[] = []
    for (const release of ['1', '1', '2', '2']) found.push(await isLate(release))
    expect(found).toEqual([false, true, false, true])
    // The files of a running node are what a kill would leave.
    rmSync(dataDir, { recursive: true })
    cpSync(snapshot, dataDir, { recursive: true })
    expect(await isLate('2')).toBe(false)
  })
})
