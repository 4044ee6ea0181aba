/** Tests that the Prometheus series of functions, handlers and resources follow real work. */
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { addQueue } from '../../support/add-queue.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { createTimeLapse } from './time-lapse.ts'

const SERIES = [
  'function_calls_total{function="quote"}',
  'function_failures_total{function="quote"}',
  'function_calls_refused_total{function="quote"}',
  'admission_refusals_total{door="requests"}',
  'function_calls_abandoned_total{function="quote"}',
  'function_duration_seconds_count{function="quote"}',
  'queue_handler_runs_total{queue="mails"}',
  'queue_handler_failures_total{queue="mails"}',
  'queue_handler_duration_seconds_count{queue="mails"}',
  'queue_wait_seconds_count{queue="mails"}',
  'resource_used{resource="queue_capacity",name="idle"}',
  'resource_limit{resource="queue_capacity",name="idle"}',
  'workflow_runs_total{workflow="doomed"}',
  'workflow_run_failures_total{workflow="doomed"}',
  'workflow_run_duration_seconds_count{workflow="doomed"}',
  'http_route_requests_total{route="GET /"}',
  'http_route_request_failures_total{route="GET /"}',
  'http_route_request_duration_seconds_count{route="GET /"}',
  'dependency_requests_total{dependency="bank"}',
  'dependency_request_failures_total{dependency="bank"}',
  'dependency_request_duration_seconds_count{dependency="bank"}',
  'work_level{kind="message",name="idle",operation="open"}',
  'work_oldest_seconds{kind="message",name="idle",operation="open"}',
  'work_level_limit{kind="resource",name="heap",operation=""}',
]

it('exposes measured work by function, queue and resource', async () => {
  const { get, node, stop } = await startMonitored(
    { port: 0, enableDefaultQueue: true },
    () => {},
    { env: createTimeLapse(10) },
  )
  onTestFinished(stop)
  const { url } = await serve((_request, response) => response.writeHead(503).end())
  await fetch(`${url}/`)
  const late = Promise.withResolvers<void>()
  let isAllowed = true
  const quote = (how: string) =>
    how === 'late' ? late.promise : Promise.reject(new Error('no rates'))
  node.register('quote', quote, { authorize: () => isAllowed })
  const client = await connect(node.url)
  onTestFinished(() => client.close())
  await expect(client.call('quote', 'now')).rejects.toThrow()
  await expect(client.callWith({ timeoutMs: 200 }, 'quote', 'late')).rejects.toThrow()
  late.resolve()
  await addQueue(node, 'mails')
  await addQueue(node, 'idle', { maxSize: 2 })
  await node.send('idle', 1)
  await node.send('mails', 1)
  node.consume('mails', () => Promise.reject(new Error('no server')))
  const fail = () => Promise.reject(new Error('closed'))
  await expect(node.measure('bank', fail)).rejects.toThrow()
  node.workflow('doomed', fail)
  await node.workflows.start('doomed', 1)

  const unmoved = async () => {
    const lines = (await (await get('/metrics/prometheus')).text()).split('\n')
    return SERIES.filter(
      (series) =>
        !lines.some((line) => line.startsWith(`mpreg_${series} `) && !line.endsWith(' 0')),
    )
  }
  const patience = { timeout: 30_000, interval: 300 }
  await expect.poll(unmoved, patience).toEqual(SERIES.filter((one) => /refus/.test(one)))
  isAllowed = false
  await expect(client.call('quote', 'now')).rejects.toThrow()
  await expect.poll(unmoved, patience).toEqual([])
})
