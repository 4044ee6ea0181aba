/** Tests the dashboard in a real browser, behind an nginx that removes a prefix. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { findProgram } from '../support/installed-programs.ts'
import { connected, listen, pagesServer, startNode } from './web-world.ts'

const nginx = findProgram('nginx')

/** @param upstreams The URL to which each prefix is forwarded. */
async function startNginx(upstreams: Record<string, string>): Promise<string> {
  const folder = await mkdtemp(path.join(tmpdir(), 'mpreg-nginx-'))
  const placeholder = createServer()
  const address = await listen(placeholder)
  await once(placeholder.close(), 'close')
  const locations = Object.entries(upstreams).map(
    ([prefix, url]) => `location ${prefix}/ {
      proxy_pass ${url}/;
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Prefix ${prefix};
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection $http_connection;
      proxy_buffering off;
    }`,
  )
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${kind};`,
  )
  await writeFile(
    path.join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')} server { listen ${address}; ${locations.join('\n')} } }`,
  )
  const child = spawn(nginx as string, ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'ignore',
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill()
    await exited
    await rm(folder, { recursive: true })
  })
  await expect.poll(() => fetch(`http://${address}`), { timeout: 60_000 }).toBeDefined()
  return address
}

describe.skipIf(skipBrowser || nginx === undefined)('behind nginx with a prefix', () => {
  it('clients connect, and both dashboards sign in and request nothing outside the prefix', async () => {
    const node = await startNode({
      name: 'oak',
      monitoringEnabled: true,
      monitoringPort: 0,
      monitoringToken: 'of-admins',
    })
    node.register('one', () => 1)
    const server = pagesServer()
    node.attach(server, { dashboard: '/admin' })
    const address = await startNginx({
      '/shop': `http://${await listen(server)}`,
      '/ops': `${node.monitoringUrl}`,
    })
    const browser = await startChromium()
    onTestFinished(() => browser.close())

    expect(await (await connected(`ws://${address}/shop/mpreg`)).call('one')).toBe(1)
    for (const root of [`http://${address}/shop/admin`, `http://${address}/ops`]) {
      const page = await browser.newPage()
      page.setDefaultTimeout(120_000)
      const asked: string[] = []
      page.on('request', (request) => asked.push(request.url()))
      await page.goto(`${root}/ui`)
      await page.getByLabel('Token').fill('of-admins')
      await page.getByRole('button', { name: 'Open' }).click()
      await page.getByRole('link', { name: 'Nodes' }).first().click()
      await page.reload()
      await page.getByRole('link', { name: 'oak' }).first().waitFor()
      expect(asked.filter((url) => !url.startsWith(root))).toEqual([])
    }
  })
})
