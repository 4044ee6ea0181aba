/** Two real nodes, on which `checkout` calls `reserve`, which fails for a sold-out item. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { connect, type MpregError, type SettingsInput, setAttribute } from '../../../src/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

export const OPERATOR = 'operators-only'.repeat(3)
export const READER = 'readers'.repeat(5)
export const WAIT = { timeout: 60_000, interval: 200 }
/** It must stay text wherever it is shown. */
export const MARKUP = '<img src=x onerror=alert(1)>'

export type FailingShop = Awaited<ReturnType<typeof startFailingShop>>

export async function startFailingShop() {
  const start = (settings: SettingsInput): Promise<MonitoredNode> =>
    startMonitored(
      {
        ...{ clusterId: 'shop', release: 'r2', logLevel: 'INFO' },
        ...{ monitoringToken: OPERATOR, monitoringReadToken: READER, monitoringRequireToken: true },
        logDebugScopes: ['fabric.router'],
        ...settings,
      },
      undefined,
      { logSink: () => {} },
    )
  const web = await start({ name: 'web-1' })
  const stock = await start({ name: 'stock-2', peers: [web.node.url] })
  stock.node.register('reserve', function reserveItem(item: string) {
    setAttribute('item', item)
    if (item !== 'tea') throw new TypeError(`${MARKUP} is sold out`)
  })
  // The wall clock has whole milliseconds, so spans that begin closer together have no fixed order.
  web.node.register('checkout', (item: string) =>
    sleep(5).then(() => web.node.call('reserve', item)),
  )
  const client = await connect(web.node.url)
  const headers = { authorization: `Bearer ${OPERATOR}` }
  // A call that came too early would leave a failed trace, which the tests would find.
  await vi.waitFor(async () => {
    const { body } = await web.json('/mgmt/v1/routes/resolve?function=reserve', { headers })
    expect(JSON.stringify(body)).toContain(stock.node.url)
  }, WAIT)
  await vi.waitFor(async () => {
    await client.call('checkout', 'tea')
    const { body } = await web.json('/mgmt/v1/traces?outcome=ok', { headers })
    expect(body.traces).toContainEqual(expect.objectContaining({ name: 'checkout' }))
    expect(body.missing).toBeUndefined()
  }, WAIT)

  /** Resolves with the trace id on the caller's error. */
  const fail = (item = 'coffee'): Promise<string> =>
    client.call('checkout', item).then(
      () => '',
      (error: MpregError) => error.traceId ?? '',
    )
  return {
    web,
    stock,
    client,
    fail,
    traceId: await fail(),
    async stop() {
      await client.close()
      await Promise.all([web.stop(), stock.stop()])
    },
  }
}
