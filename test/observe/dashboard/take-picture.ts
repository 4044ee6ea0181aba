/**
 * Retakes docs/dashboard.png, which takes five minutes. A shop runs workflows, a new release makes
 * one of their steps slow, and the dashboard reports that.
 */
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from '../../../scripts/bootstrap.mjs'
import { createNode, type Node } from '../../../src/index.ts'
import { startChromium } from '../../support/chromium.ts'
import { visit } from './visitor.ts'

const HEALTHY_MS = 150_000
const SLOW_MS = 110_000
const settings = { host: '127.0.0.1', port: 0, logLevel: 'ERROR' } as const
const about = (ms: number) => sleep(ms * (0.8 + 0.4 * Math.random()))

const web = await createNode({ ...settings, name: 'web', monitoringPort: 0 })
await web.start()
await web.declareQueue('workflow.order')

async function startWorker(release: string, chargeMs: number): Promise<Node> {
  const worker = await createNode({ ...settings, name: 'worker', release, peers: [web.url] })
  worker.workflow('order', async (run) => {
    await run.step('reserve', () => about(15))
    await run.step('charge', () => about(chargeMs))
    await run.step('confirm', () => about(20))
  })
  await worker.start()
  return worker
}

const old = await startWorker('1.4.0', 40)
const orders = setInterval(() => void web.workflows.start('order', null), 200)
await sleep(HEALTHY_MS)
const slow = await startWorker('1.5.0', 900)
await old.stop()
await sleep(SLOW_MS)

await using browser = await startChromium()
const { page } = await visit(browser, `${web.monitoringUrl}/ui/problems`)
await page.locator('a[href*="/problems/"]').first().click()
await page.locator('canvas').first().waitFor()
await sleep(3_000)
await page.screenshot({ path: path.join(root, 'docs/dashboard.png') })
clearInterval(orders)
await slow.stop()
await web.stop()
