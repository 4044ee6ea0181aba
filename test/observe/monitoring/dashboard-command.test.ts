/**
 * Tests `mpreg dashboard` against a real node. The browser is replaced by a script that records the
 * URL it is given.
 */
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg, mpregProcess } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
let node: MonitoredNode | undefined
const NO_SCREEN = { DISPLAY: '', WAYLAND_DISPLAY: '' }

async function start(settings: SettingsInput = {}): Promise<MonitoredNode> {
  node = await startMonitored(settings)
  return node
}

afterEach(() => node?.stop())

it('prints the dashboard URL if no browser can be started, and gets that URL from the node', async () => {
  const { node, url } = await start()
  expect(await mpreg(['dashboard', '--print'], { MPREG_URL: node.url })).toEqual({
    code: 0,
    stdout: `${url}/ui/\n`,
    stderr: '',
  })
})

it('signs in once with the token, which never appears in a URL', async () => {
  const { url } = await start({ monitoringToken: TOKEN })
  const { code, stdout } = await mpreg(['dashboard', '--print', '--url', url], {
    ...NO_SCREEN,
    MPREG_MONITORING_TOKEN: TOKEN,
  })
  const address = stdout.trim()
  expect([code, address.startsWith(url), address.includes(TOKEN)]).toEqual([0, true, false])
  const entered = await fetch(address)
  const [cookie = ''] = (entered.headers.get('set-cookie') ?? '').split(';')
  const whoami = await fetch(`${url}/mgmt/v1/whoami`, { headers: { Cookie: cookie } })
  expect(await whoami.json()).toMatchObject({
    actor: 'monitoring_token',
    role: 'admin',
    csrf_token: expect.any(String),
  })
  const page = /url=([^"]+)"/.exec(await entered.text())?.[1] ?? ''
  expect(new URL(page, address).href).toBe(`${url}/ui/`)
  const again = await fetch(address)
  expect([again.status, again.headers.get('set-cookie'), await again.text()]).toEqual([
    401,
    null,
    expect.stringContaining('has been used'),
  ])
  expect(await mpreg(['dashboard', '--url', url, '--token', 'guessed'], NO_SCREEN)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('401'),
  })
})

it.skipIf(process.platform === 'win32')('opens the system browser', async () => {
  const { url } = await start()
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-browser-'))
  const seen = join(folder, 'seen')
  const browser = join(folder, process.platform === 'darwin' ? 'open' : 'xdg-open')
  writeFileSync(browser, `#!/bin/sh\nprintf %s "$1" > "${seen}"\n`)
  chmodSync(browser, 0o755)
  const env = { DISPLAY: ':0', PATH: `${folder}:${process.env.PATH}` }
  expect(await mpregProcess(['dashboard', '--url', url], env)).toMatchObject({
    code: 0,
    stdout: `Opened ${url}/ui/\n`,
  })
  await expect.poll(() => existsSync(seen) && readFileSync(seen, 'utf8')).toBe(`${url}/ui/`)
  rmSync(folder, { recursive: true })
})
