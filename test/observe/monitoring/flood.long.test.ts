/**
 * Every call fails, in thousands of ways, while the watchers of the log and of the traces ask on
 * and read no answer. Memory and storage must stay within the bounds of
 * `docs/reference/deployment.md` and `docs/reference/evidence.md`.
 */
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { connect as connectSocket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { startRole } from '../../../bench/role.ts'
import { connect } from '../../../src/client-node.ts'
import type { SettingsInput } from '../../../src/index.ts'
import type { FloodedNode } from './flood-program.ts'

const TOKEN = 'operators-only'.repeat(3)
/** The history of events is the last store to fill up, after about four minutes. */
const FILLING_MINUTES = 6
const LEVEL_MINUTES = 5
const MB = 1e6

function wordOf(count: number): string {
  return [...String(count % 5_000)].map((digit) => 'abcdefghij'[Number(digit)]).join('')
}

/** Sends a request on one connection, from which only the first answer's status is read. */
async function askWithoutReading(monitoringUrl: string, request: string, body = ''): Promise<void> {
  const { hostname, host, port } = new URL(monitoringUrl)
  const socket = connectSocket(Number(port), hostname).on('error', () => {})
  const head = `${request} HTTP/1.1\r\nhost: ${host}\r\nauthorization: Bearer ${TOKEN}\r\n`
  const send = () => socket.write(`${head}content-length: ${body.length}\r\n\r\n${body}`)
  // A watcher that polls must keep asking, or the node stops collecting for it.
  const timer = body === '' ? undefined : setInterval(send, 1_000)
  onTestFinished(() => {
    clearInterval(timer)
    socket.destroy()
  })
  send()
  await once(socket, 'readable')
  expect(String(socket.read(12))).toBe('HTTP/1.1 200')
}

it('keeps its memory and storage bounded while every call fails', {
  timeout: (FILLING_MINUTES + LEVEL_MINUTES + 3) * 60_000,
}, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-flood-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const settings: SettingsInput = {
    ...{ host: '127.0.0.1', port: 0, monitoringPort: 0, monitoringToken: TOKEN },
    persistenceConfig: { mode: 'sqlite', dataDir },
    logLevel: 'CRITICAL',
  }
  const program = new URL('./flood-program.ts', import.meta.url)
  const node = await startRole<FloodedNode>(program, settings, ['--expose-gc'])
  onTestFinished(() => node.stop())
  const { monitoringUrl, url } = await node.ask('urls', undefined)
  const atStart = await node.ask('reachableBytes', undefined)
  await askWithoutReading(
    monitoringUrl,
    'POST /mgmt/v1/logs?scope=server&scope=fabric.router&follower=stalled',
    '{}',
  )
  await askWithoutReading(monitoringUrl, 'POST /mgmt/v1/traces/tap', '{}')
  await askWithoutReading(monitoringUrl, 'GET /mgmt/v1/events')

  await using client = await connect({ url })
  let count = 0
  async function flood(minutes: number): Promise<number> {
    for (const endMs = Date.now() + minutes * 60_000; Date.now() < endMs;) {
      const calls = Array.from({ length: 30 }, async () => client.call('fail', wordOf(count++)))
      await Promise.allSettled([...calls, sleep(100)])
    }
    return node.ask('reachableBytes', undefined)
  }
  const full = await flood(FILLING_MINUTES)
  const atEnd = await flood(LEVEL_MINUTES)
  const stored = readdirSync(dataDir).map((name) => statSync(join(dataDir, name)).size)
  const storedBytes = stored.reduce((sum, bytes) => sum + bytes, 0)
  const figures = [atStart, full, atEnd, storedBytes].map((bytes) => (bytes / MB).toFixed(1))
  console.log(`${count} calls; MB at the start, when full, at the end, on disk: ${figures}`)

  expect(count).toBeGreaterThan(50_000)
  expect(atEnd - atStart).toBeLessThan(30 * MB)
  expect(atEnd - full).toBeLessThan(3 * MB)
  // The write-ahead log and the history of measurements are in that folder too.
  expect(storedBytes).toBeLessThan(20 * MB)
})
