/** The rates on the dashboard of three replicas agree with a steady random load. */
import { randomInt } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { OPERATOR } from '../monitoring/job-browser.ts'
import { startBalancer, startReplica } from './replica-load.ts'
import { visit } from './visitor.ts'

const [calls, mails, orders] = [randomInt(10, 30), randomInt(3, 10), randomInt(1, 4)]
const failsEvery = randomInt(4, 6)
const WAIT = { timeout: 180_000, interval: 1_000 }

/** Spreads work over the replicas, and catches up after a pause of the process. */
function repeat(
  replicas: Node[],
  perSecond: number,
  work: (node: Node, no: number) => Promise<unknown>,
) {
  const startMs = performance.now()
  let no = 0
  const timer = setInterval(() => {
    for (; no < ((performance.now() - startMs) * perSecond) / 1000; no++)
      work(replicas[no % replicas.length] as Node, no).catch(() => {})
  }, 20)
  onTestFinished(() => clearInterval(timer))
}

it.runIf(isPostgresNeeded && !skipBrowser)(
  `shows ${calls} calls, ${mails} messages and ${orders} runs a second`,
  { timeout: 600_000 },
  async () => {
    const [browser, server] = await Promise.all([
      startChromium(),
      createPostgresServer(),
      pageFolder(),
    ])
    const replicas: Node[] = []
    const balancer = await startBalancer(replicas)
    onTestFinished(async () => {
      await browser.close()
      balancer.close()
      await Promise.all(replicas.map((node) => node.stop()))
      await server.dispose()
    })
    await server.start()
    while (replicas.length < 3) replicas.push(await startReplica(server.url, Promise.resolve()))
    for (const node of replicas)
      node.register(
        'quote',
        (no: number) => no % failsEvery || Promise.reject(new Error('no price')),
      )
    repeat(replicas, calls, (node, no) => node.call('quote', no))
    repeat(replicas, mails, (node) => node.send('mails', 'sent'))
    repeat(replicas, orders, (node) => node.workflows.start('order', { fate: 'done' }))

    const { page } = await visit(browser, `${balancer.url}/ui/`)
    await page.getByLabel('Token').fill(OPERATOR)
    await Promise.all([page.waitForResponse(/session$/), page.keyboard.press('Enter')])
    const figures = [
      ['', /Calls a second ([\d.]+)/g, [calls]],
      ['', /Failed calls, % ([\d.]+)/g, [100 / failsEvery]],
      ['', /2026\.12\.4 ([\d.]+)/g, [calls / 3, calls / 3, calls / 3]],
      ['queues', /mails shop \D+\d+ \d+ 3 ([\d.]+) ([\d.]+)/g, [mails, mails]],
      ['queues/shop/mails', /Per second ([\d.]+)/g, [mails, mails]],
      ['workflows/shop/order', /Per second ([\d.]+)/g, [orders, orders]],
    ] as const
    for (const [path, pattern, expected] of figures) {
      await page.goto(`${balancer.url}/ui/${path}`)
      const ratios = async () => {
        const text = (await page.locator('main').innerText())
          .replace(/usually.*/g, '')
          .replace(/\s+/g, ' ')
        const shown = [...text.matchAll(pattern)].flatMap((match) => match.slice(1))
        return shown.map((figure, at) => Number(figure) / (expected[at] ?? 0))
      }
      await expect
        .poll(ratios, { ...WAIT, message: `${pattern}` })
        .toEqual(expected.map(() => expect.closeTo(1, 1)))
    }
  },
)
