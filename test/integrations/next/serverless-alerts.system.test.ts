/** No node runs anywhere. The scheduler calls once a minute, as on a real host. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, it, type TestContext, vi } from 'vitest'
import type { Alert } from '../../../src/core/wire/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { type RentedPostgres, rentPostgres } from '../../node/storage/rented-postgres.ts'
import { ServerlessHost } from './serverless-host.ts'

const MINUTE_MS = 60_000
/** Each call after a kill loads the node within this time, which is slow on a busy machine. */
const LIMIT_MS = 25_000

describe.runIf(isPostgresNeeded).concurrent('workers without a node', { timeout: 420_000 }, () => {
  let database: RentedPostgres
  beforeAll(async () => {
    database = await rentPostgres({ poolers: [{ pool_mode: 'transaction' }] })
  })
  afterAll(() => database?.[Symbol.asyncDispose]())

  async function deploy({ onTestFinished }: TestContext, fault: string, limitMs?: number) {
    const alerts: Alert[] = []
    const hook = createServer(async (request, response) => {
      alerts.push((await json(request)) as Alert)
      response.end()
    }).listen(0, '127.0.0.1')
    await once(hook, 'listening')
    const host = new ServerlessHost(database.url, {
      app: new URL('./serverless-alerts-app.ts', import.meta.url),
      variables: {
        ...{ CLUSTER: fault, FAULT: fault },
        HOOK: `http://127.0.0.1:${(hook.address() as AddressInfo).port}`,
      },
      forMs: 50_000,
      ...(limitMs && { limitMs }),
    })
    const client = await connect({ databaseUrl: database.url, clusterId: fault })
    onTestFinished(async () => {
      await Promise.all([host[Symbol.asyncDispose](), client.close()])
      hook.close().closeAllConnections()
    })
    async function health(token = 'of-the-monitor') {
      const headers = { authorization: `Bearer ${token}` }
      const { status, text } = await host.request('/mpreg/work/health', { headers })
      return { status, ...JSON.parse(text) }
    }
    return { alerts, client, health, host }
  }

  it.for([
    ['a step that always fails', 'fails', undefined, /'charge'.*the account is suspended/],
    ['a function that is always killed', 'lasts', LIMIT_MS, /The host kills .* step 'charge'/],
    ['a step that crashes its instance', 'crashes', undefined, /crashes or is blocked/],
  ] as const)('report %s once, within three calls', async ([, fault, limitMs, cause], context) => {
    const { alerts, client, health, host } = await deploy(context, fault, limitMs)
    await host.tick()
    const callOnce = async () => {
      await Promise.all([1, 2].map((input) => client.workflows.start('invoice', input)))
      return host.tick()
    }
    for (let call = 0; call < 2; call++) await Promise.all([callOnce(), sleep(MINUTE_MS)])
    await callOnce()
    const expected = [{ severity: 'critical', message: context.expect.stringMatching(cause) }]
    context.expect(alerts, host.log).toMatchObject(expected)
    host.production.evict()
    await callOnce()
    context.expect(alerts).toHaveLength(1)
    context.expect(await health()).toMatchObject({ status: 503, isHealthy: false })
  })

  it('fail the route of the monitor while their scheduler does not call', async (context) => {
    const { expect } = context
    const { alerts, health, host } = await deploy(context, 'none')
    const stopped = { status: 503, problems: [{ code: 'scheduler_stopped' }] }
    expect(await health('guessed')).toMatchObject({ status: 401 })
    const headers = { authorization: 'Bearer of-the-monitor' }
    expect(await host.request('/mpreg/work', { headers })).toMatchObject({ status: 401 })
    expect(await health()).toMatchObject({ ...stopped, scheduledAt: null })
    for (let call = 0; call < 5; call++) await Promise.all([host.tick(), sleep(10_000)])
    expect(await health()).toMatchObject({ status: 200, problems: [] })
    await vi.waitFor(async () => expect(await health()).toMatchObject(stopped), {
      timeout: 4 * MINUTE_MS,
      interval: 10_000,
    })
    await host.tick()
    expect(await health()).toMatchObject({ status: 200, problems: [] })
    expect([alerts, host.frozenConnections]).toEqual([[], 0])
  })
})
