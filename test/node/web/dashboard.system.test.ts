/** Tests the dashboard in a real browser, mounted under a path of an Express application. */
import { once } from 'node:events'
import express from 'express'
import { describe, expect, it, onTestFinished } from 'vitest'
import { addQueue } from '../../support/add-queue.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { served, startNode } from './web-world.ts'

const federationConfig = { federationMode: 'permissive_bridging' } as const

describe.skipIf(skipBrowser)('the dashboard under a path of a web server', () => {
  it('loads from a deep link, signs in, runs actions and follows changes, and requests nothing outside its path', async () => {
    const node = await startNode({
      name: 'oak',
      federationConfig,
      monitoringEnabled: true,
      monitoringPort: 0,
      monitoringToken: 'of-admins',
      mgmtEnabled: true,
      enableDefaultQueue: true,
    })
    await addQueue(node, 'bills')
    const server = express().listen(0, '127.0.0.1')
    node.attach(server, { dashboard: '/ops/admin' })
    await once(server, 'listening')
    const admin = `http://${served(server)}/ops/admin`
    const browser = await startChromium()
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(120_000)
    const asked: string[] = []
    const faults: string[] = []
    page.on('request', (request) => asked.push(request.url()))
    page.on('response', (response) => response.status() === 404 && faults.push(response.url()))
    page.on('pageerror', (error) => faults.push(error.message))

    await page.goto(`${admin}/ui/nodes/oak`)
    await page.getByLabel('Token').fill('of-admins')
    await page.getByRole('button', { name: 'Open' }).click()
    await page.getByRole('link', { name: 'Queues' }).first().click()
    await page.getByRole('link', { name: 'bills' }).first().click()
    await page.getByRole('button', { name: 'Pause…' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Pause', exact: true }).click()
    await page.getByRole('button', { name: 'Resume…' }).waitFor()
    expect(node.queues?.get('bills')?.isPaused).toBe(true)

    await page.goto(admin)
    await page.getByRole('link', { name: 'Nodes' }).first().click()
    await startNode({ name: 'elm', peers: [node.url], monitoringEnabled: true, monitoringPort: 0 })
    await page.getByRole('link', { name: 'elm' }).first().waitFor()

    // A second cluster makes the dashboard load its map, and the worker that lays the map out.
    await startNode({ clusterId: 'far', peers: [node.url], federationConfig })
    await page.goto(`${admin}/ui/clusters`)
    await expect.poll(() => asked.join(), { timeout: 60_000 }).toContain('/ui/assets/layout-worker')

    expect(asked).toContainEqual(expect.stringContaining(`${admin}/mgmt/v1/events`))
    expect(asked.filter((url) => !url.startsWith(admin))).toEqual([])
    expect(faults).toEqual([])
  })
})
