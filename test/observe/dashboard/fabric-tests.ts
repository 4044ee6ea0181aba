/**
 * Tests the dashboard with real nodes. One node runs in this process and serves the dashboard under
 * test. The other runs in a separate process that can be killed.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { networkInterfaces, tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { connect, type RpcError } from '../../../src/client-node.ts'
import { createPortAllocator } from '../../../src/core/transport/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg, type Running, startMpreg } from '../../support/run-mpreg.ts'
import type { Looking } from './looking.ts'
import { visit } from './visitor.ts'

/** An address at which other machines can reach this machine. */
const outerAddress = Object.values(networkInterfaces())
  .flatMap((addresses = []) => addresses)
  .find(({ family, internal }) => family === 'IPv4' && !internal)?.address

/** The timeout for steps that are slow on a busy machine. */
const PATIENCE = { timeout: 30_000 }

export function testRealNodes(at: Looking): void {
  let front: MonitoredNode
  let depot: Running
  let folder: string
  // The port stays reserved for the whole test, so that it is still free when depot restarts.
  const allocator = createPortAllocator()
  let port: number

  async function startDepot(): Promise<void> {
    const file = path.join(folder, 'depot.json')
    const settings = {
      name: 'depot',
      cluster_id: 'alpha',
      port,
      gossip_interval: 0.25,
      log_level: 'ERROR',
      peers: [front.node.url],
    }
    writeFileSync(file, JSON.stringify(settings))
    depot = startMpreg(['server', 'start-config', file])
    await depot.printed(/^MPREG_URL=/m)
  }

  beforeAll(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'mpreg-dashboard-'))
    port = await allocator.allocate('testing')
    front = await startMonitored(
      { name: 'front', clusterId: 'alpha', enableDefaultQueue: true },
      (node) => {
        node.register('shop.price', () => 7, { version: '1.4.2' })
      },
    )
    await startDepot()
  })

  afterAll(async () => {
    endLeftovers()
    await front?.stop()
    allocator.close()
    rmSync(folder, { recursive: true, force: true })
  })

  const ui = (address = ''): string => `${front.url}/ui/${address}`

  it('names a node that was killed, with the queue whose consumer was there, and remembers it once it is back', async ({
    annotate,
  }) => {
    const queues = front.node.queues
    await addQueue(front.node, 'invoices')
    const client = await connect(`ws://127.0.0.1:${port}`)
    // Wait until depot has learned about the queue.
    await expect
      .poll(() => client.call('queue_info', 'invoices').then(Boolean, () => false), PATIENCE)
      .toBe(true)
    client.consume('invoices', () => {})
    await queues?.sendAnywhere('invoices', 1)
    await expect
      .poll(() => queues?.get('invoices')?.statistics().messages_acknowledged, PATIENCE)
      .toBe(1)

    const page = await at.window.open({ url: ui() })
    // Other nodes refer to depot by its address until they have learned its name.
    const depotOr = new RegExp(`depot|:${port}`)
    const row = page.getByRole('row', { name: depotOr })
    await row.getByRole('img', { name: 'healthy' }).waitFor()
    // These are the dashboards that the browser is directed to if this node stops responding.
    await expect
      .poll(async () => (await front.json('/mgmt/v1/whoami')).body.pages, PATIENCE)
      .toEqual([{ name: 'depot', url: expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+$/) }])
    const killedAt = performance.now()
    // Close the client together with its node. Otherwise it would fail over to another node.
    await client.close()
    depot.process.kill('SIGKILL')
    const problem = page.locator('.problem', { hasText: depotOr })
    await problem.first().waitFor()
    await annotate(`named after ${Math.round(performance.now() - killedAt)} ms`)
    // Wait until the receiver is removed. Otherwise the next message would go to the dead consumer.
    await expect
      .poll(() => queues?.get('invoices')?.statistics().waiting_receivers, PATIENCE)
      .toBe(0)
    await queues?.sendAnywhere('invoices', 2)
    await page.getByRole('heading', { name: /^Not healthy since \d\d:\d\d$/ }).waitFor()

    // The dashboard must use the same wording as the command line and the API.
    const { stdout } = await mpreg(['doctor', '--url', front.url, '--format', 'json'])
    const { problems } = (await front.json('/mgmt/v1/problems')).body
    const vanished = problems.find(
      ({ code }: { readonly code: string }) => code === 'peer_vanished',
    )
    expect(stdout).toContain(JSON.stringify(vanished.remedy))
    const gone = `/mgmt/v1/nodes/${encodeURIComponent(`ws://127.0.0.1:${port}`)}`
    // The links of the dead node point to other nodes, not to itself.
    await expect
      .poll(async () => (await front.json(gone)).body.node.links[0]?.name, PATIENCE)
      .toBe('front')
    // Normalizes what may differ: the age of the problem, which grows, and whether the node is
    // shown by name or by address.
    const plain = (text: string): string =>
      text
        .replace(/\b\d+ s\b/g, 'a while')
        .replace(new RegExp(`(?:ws://)?127\\.0\\.0\\.1:${port}|depot`, 'g'), 'it')
    const shown = plain(await problem.first().innerText())
    for (const words of [vanished.summary, vanished.remedy, vanished.command])
      expect(shown).toContain(plain(words))

    await problem.locator('.hence', { hasText: 'invoices' }).waitFor()
    await page.locator('.hence').getByRole('link', { name: 'invoices' }).click()
    await page.getByRole('heading', { name: 'invoices' }).waitFor()
    await page.locator('.what', { hasText: depotOr }).waitFor()
    await page.goBack()

    await front.node.anywhere.queues.remove('invoices')
    await startDepot()
    await problem.first().waitFor({ state: 'detached' })
    await row.getByRole('img', { name: 'healthy' }).waitFor()
    await page.goto(ui('problems?state=over'))
    await problem.first().waitFor()
    expect(at.window.complaints).toEqual([])
    await page.goto('about:blank')
  })

  it('says why a call was refused, in the words of its error', async () => {
    const client = await connect(front.node.url)
    const error = await client
      .callWith({ versionConstraint: '>=2' }, 'shop.price')
      .catch((caught: Error) => caught)
    await client.call('shop.price')
    await client.close()
    const page = await at.window.open({ url: ui() }, 'functions/shop.price?version=%3E%3D2')
    const reason = "version 1.4.2 does not satisfy '>=2'"
    expect(JSON.stringify((error as RpcError).explanation)).toContain(reason)
    await page.locator('main').getByText(reason).first().waitFor()
    await page.getByLabel('wants version').fill('>=1')
    await page.getByRole('status').getByRole('img', { name: 'served', exact: true }).waitFor()
    await page.getByRole('link', { name: 'Functions' }).click()
    // The row shows the latency of the successful call, and that one call was refused.
    await page.getByRole('row', { name: /shop\.price .* \d+\.\d 1 alpha$/ }).waitFor()
    expect(at.window.complaints).toEqual([])
    await page.goto('about:blank')
  })

  it('lets nobody in without a token where others can reach it, and keeps the token to itself', async () => {
    const token = 'a-token-of-operators'
    const open = await startMonitored({
      monitoringHost: '0.0.0.0',
      monitoringRequireToken: true,
      monitoringToken: token,
      monitoringReadToken: 'a-token-of-readers',
    })
    const url = `http://127.0.0.1:${new URL(open.url).port}/ui/`
    const { leave, page } = await visit(at.browser, url)
    const asked: string[] = []
    page.on('request', (request) => asked.push(request.url()))
    const field = page.getByLabel('Token')
    await field.fill('a wrong one')
    await page.getByRole('button', { name: 'Open' }).click()
    await page
      .getByRole('alert')
      .getByText(/not the token of this node/)
      .waitFor()
    await field.fill(token)
    await page.getByRole('button', { name: 'Open' }).click()
    await page.getByText('Read and acknowledge', { exact: true }).waitFor()
    await page.reload()
    await page.getByText('Read and acknowledge', { exact: true }).waitFor()
    const kept = await page.evaluate<string>(
      'JSON.stringify([localStorage, sessionStorage, document.cookie, location.href])',
    )
    expect([kept, ...asked].filter((text) => text.includes(token))).toEqual([])

    await page.getByRole('link', { name: 'Settings' }).click()
    await page.getByRole('button', { name: 'Sign out' }).click()
    await field.fill('a-token-of-readers')
    await page.getByRole('button', { name: 'Open' }).click()
    await page.getByText('Read-only', { exact: true }).waitFor()
    await leave()
    await open.stop()
  })

  it.skipIf(outerAddress === undefined)(
    'needs a token in a browser that does not come from this machine',
    async () => {
      const token = 'a-token-of-operators'
      // The service listens only on that address, and only briefly. Any other client that finds it
      // lacks the token.
      const open = await startMonitored({
        ...{ name: 'outer', monitoringHost: outerAddress as string, monitoringToken: token },
        ...{ monitoringRequireToken: true, mgmtAllowInsecure: true },
      })
      expect(new URL(open.url).hostname).toBe(outerAddress)
      for (const path of ['/mgmt/v1/problems', '/mgmt/v1/nodes', '/mgmt/v1/events', '/metrics']) {
        expect([path, (await open.get(path)).status]).toEqual([path, 401])
      }
      const { leave, page } = await visit(at.browser, `${open.url}/ui/nodes`)
      await page.getByLabel('Token').fill(token)
      expect(await page.locator('body').innerText()).not.toContain('outer')
      await page.getByRole('button', { name: 'Open' }).click()
      await page.getByText('Read and acknowledge', { exact: true }).waitFor()
      await page.getByRole('row', { name: 'outer' }).waitFor()
      await leave()
      await open.stop()
    },
  )
}
