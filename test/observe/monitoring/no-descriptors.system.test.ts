/** The routes of the monitoring port are loaded for the first request, whenever that comes. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv, silentLog } from '../../../src/core/base/index.ts'
import { WebServer } from '../../../src/observe/http-api/web-server.ts'

const SOURCES = new URL('../../../scripts/load-sources.mjs', import.meta.url).href
const PROGRAM = fileURLToPath(new URL('./no-descriptors-program.ts', import.meta.url))

it('does not load its routes without a request', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const createApp = vi.fn()
  const init = { log: silentLog, timers: env.timers, tls: undefined, createApp }
  const server = new WebServer({ ...init, loadsOnDemand: true })
  await server.listen('127.0.0.1', 0)
  onTestFinished(() => server.close())
  await env.advance(3_600_000)
  expect(createApp).not.toHaveBeenCalled()
})

it('answers a first request that has taken the last file descriptor', async () => {
  const limited = ['-c', 'ulimit -n 256 && exec "$@"', 'sh', process.execPath]
  const child = spawn('sh', [...limited, '--import', SOURCES, PROGRAM], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [line] = await once(child.stdout, 'data')
  const answer = await fetch(`${String(line).trim()}/mgmt/v1/problems`)
  expect(answer.status).toBe(200)
})
