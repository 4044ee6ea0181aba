/**
 * Tests untrusted text in every place where a command prints it. The text must be displayed, but it
 * must neither control the terminal nor look like a line that `mpreg` printed itself.
 */
import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { printable } from '../../../src/core/base/index.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import type { Finished } from '../../support/command-thread.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'
import { type FakeMonitoring, recordedBody, startFakeMonitoring } from './fake-monitoring.ts'
import { healthyFacts } from './sample-facts.ts'

const HOSTILE = "x'\n\ncritical: Forged.\r\u001b[2J\u009b31m\u202e\u2028"

/**
 * Returns the body with the hostile text appended to every string and added as a key to every
 * object.
 */
function poisoned(value: unknown): unknown {
  if (typeof value === 'string') return `${value}${HOSTILE}`
  if (Array.isArray(value)) return value.map(poisoned)
  if (typeof value !== 'object' || value === null) return value
  return {
    ...Object.fromEntries(Object.entries(value).map(([key, member]) => [key, poisoned(member)])),
    [HOSTILE]: HOSTILE,
  }
}

const BODIES: Readonly<Record<string, string>> = {
  '/health/summary': 'health_summary',
  '/metrics/unified': 'metrics_unified',
  '/metrics/transport': 'metrics_transport',
  '/metrics/persistence': 'metrics_persistence',
  '/discovery/summary': 'discovery_summary',
  '/endpoints': 'endpoints',
}

const ALERT = {
  alert_id: HOSTILE,
  severity: HOSTILE,
  message: HOSTILE,
  metric_name: HOSTILE,
  timestamp: 5,
  state: 'acknowledged',
  acknowledged_by: HOSTILE,
}

const EXPLANATION = {
  kind: 'function',
  name: HOSTILE,
  verdict: HOSTILE,
  since: null,
  reason: HOSTILE,
  candidates: [
    {
      id: HOSTILE,
      cluster_id: HOSTILE,
      facts: { [HOSTILE]: HOSTILE },
      qualifies: false,
      chosen: false,
      reasons: [{ code: '', text: HOSTILE }],
    },
  ],
  next: [`mpreg explain peer ${HOSTILE}`, 'mpreg doctor; reboot'],
}

let service: FakeMonitoring
let node: Node

beforeAll(async () => {
  service = await startFakeMonitoring()
  for (const [path, name] of Object.entries(BODIES))
    service.answers.set(path, {
      body: { ...(poisoned(recordedBody(name)) as object), status: 'ok' },
    })
  const facts = healthyFacts({ node_id: `ws://a${HOSTILE}`, monitoring_url: service.url }, [
    { node_id: `ws://b${HOSTILE}`, monitoring_url: null },
  ])
  const refusal = {
    kind: 'call',
    subject: HOSTILE,
    reason: 'unknown',
    count: 9,
    first_at: facts.wall_clock,
    last_at: facts.wall_clock,
    latest_at: Array(3).fill(facts.wall_clock),
    detail: HOSTILE,
  }
  const diagnosis = { ...facts, cluster_id: HOSTILE, refusals: [refusal] }
  service.answers.set('/diagnosis', { body: { status: 'ok', diagnosis } })
  service.answers.set('/explain/function', { body: { status: 'ok', explanation: EXPLANATION } })
  service.answers.set('/alerts', { body: { status: 'ok', active_alerts: [] } })
  service.answers.set('/alerts/history', { body: { status: 'ok', alert_history: [ALERT] } })
  service.answers.set('/log/lines', {
    body: {
      status: 'ok',
      lines: [{ timestamp: 5, level: HOSTILE, scope: HOSTILE, message: HOSTILE, error: HOSTILE }],
    },
  })
  service.answers.set('/topology', { status: 500, body: { status: 'error', message: HOSTILE } })

  node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  node.register('fails', () => {
    throw new Error(HOSTILE)
  })
  node.register('answers', () => ({ [HOSTILE]: HOSTILE }))
  await node.start()
})

afterAll(async () => {
  endLeftovers()
  await Promise.all([service?.close(), node?.stop()])
})

function expectHarmless({ stderr, stdout }: Finished): void {
  for (const line of `${stdout}${stderr}`.split('\n')) {
    expect(printable(line, Number.POSITIVE_INFINITY)).toBe(line)
    expect(line).not.toMatch(/^critical: Forged/)
  }
}

describe('untrusted text', () => {
  it.each([
    ['doctor'],
    ['top', '--once'],
    ['explain', 'function', 'x'],
    ['monitor', 'status'],
    ['monitor', 'health'],
    ['monitor', 'metrics'],
    ['monitor', 'endpoints'],
    ['monitor', 'topology'],
    ['monitor', 'alerts'],
    ['monitor', 'log-lines'],
    ['monitor', 'health-watch', '--count', '1'],
    ['report', 'namespace-health'],
  ])('is harmless in every format that `%s %s %s` prints', async (...words) => {
    const forms =
      words[0] === 'top' ? [[]] : ['table', 'compact', 'json'].map((format) => ['--format', format])
    for (const form of forms) {
      const done = await mpreg([
        ...words.filter((word) => word !== undefined),
        ...form,
        '--url',
        service.url,
      ])
      expect(`${done.stdout}${done.stderr}`).toContain('Forged')
      expectHarmless(done)
    }
  })

  it('is harmless in the error, the result and the trace of a call', async () => {
    for (const fun of ['fails', 'answers']) {
      for (const command of [
        ['client', 'call', fun],
        ['-v', 'client', 'call', fun],
        ['trace', 'call', fun],
        ['trace', 'call', fun, '--format', 'compact'],
      ]) {
        expectHarmless(await mpreg([...command, '--url', node.url]))
      }
    }
  })

  it('is harmless as an invalid command-line argument', async () => {
    for (const words of [
      [HOSTILE],
      ['doctor', `--${HOSTILE}`],
      ['completion', HOSTILE],
      ['monitor', 'health', '--url', HOSTILE],
      ['config', 'show', HOSTILE],
    ]) {
      const done = await mpreg(words)
      expect(done).toMatchObject({ code: 2, stdout: '' })
      expectHarmless(done)
    }
  })

  it('is preserved exactly in JSON output', async () => {
    expect(
      JSON.parse((await mpreg(['client', 'call', 'answers', '--url', node.url])).stdout),
    ).toEqual({ [HOSTILE]: HOSTILE })
    const { stdout } = await mpreg(['monitor', 'endpoints', '--url', service.url])
    expect(JSON.parse(stdout)).toEqual({
      ...(poisoned(recordedBody('endpoints')) as object),
      status: 'ok',
    })
  })

  it('suppresses suggested commands that would do something else when pasted', async () => {
    const { stdout } = await mpreg(['explain', 'function', 'x', '--url', service.url])
    expect(stdout).not.toMatch(/^\$/m)
  })
})

describe('standard output on a full disk', () => {
  it.skipIf(!existsSync('/dev/full'))('is reported on standard error', () => {
    const full = openSync('/dev/full', 'w')
    const { status, stderr } = spawnSync(process.execPath, [`${root}/bin/mpreg`, '--help'], {
      stdio: ['ignore', full, 'pipe'],
      encoding: 'utf8',
    })
    closeSync(full)
    expect({ status, stderr }).toEqual({
      status: 1,
      stderr: expect.stringMatching(/^Error: Standard output cannot be written: ENOSPC/m),
    })
  })
})
