import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/node/app/index.ts'
import { mpreg } from '../../support/run-mpreg.ts'

it('the doctor reads of a paused limit at an attached dashboard, and a command resumes it', async () => {
  const monitoringToken = 'a'.repeat(32)
  const app = await createNode({ port: 0, logLevel: 'CRITICAL', monitoringToken })
  onTestFinished(() => app.stop())
  await app.start()
  const server = createServer((_, response) => response.end('shop')).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  app.attach(server, { dashboard: '/admin' })
  await once(server, 'listening')
  const refusal = { status: 429, headers: { 'retry-after': '86400' } }
  const options = { steps: { limit: { name: 'model' } } }
  await app.workflow(
    'a',
    (run) => run.step('ask', ({ attempt }) => attempt > 1 || Promise.reject(refusal)),
    options,
  ).ready
  const run = await app.workflows.start('a', null)

  const doctor = [
    'doctor',
    '--url',
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/admin`,
  ]
  expect((await mpreg(doctor)).stderr).toContain('answers only with its monitoring token')
  const report = async () => (await mpreg([...doctor, '--token', monitoringToken])).stdout
  await expect
    .poll(report, { interval: 2_000, timeout: 60_000 })
    .toContain("Limit 'model' is paused")
  expect(await report()).not.toContain('monitoring_unreachable')
  const resume = () => mpreg(['workflow', 'limits', '--resume', 'model', '--url', app.url])
  expect(await resume()).toMatchObject({ code: 0 })
  await run.result()
  expect((await resume()).stderr).toContain("No limit 'model' is paused")
}, 90_000)
