/** Profiles of a bundled application, taken through another node. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type OutputOptions } from 'rolldown'
import { Value } from 'typebox/value'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { managementAnswers } from '../../../src/core/wire/index.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { visit } from '../dashboard/visitor.ts'

const SOURCE = `interface Unused {
  line: 2
}
const kept: number[][] = []
export function renderRows(): number {
  let sum = 0
  for (let n = 0; n < 1e7; n++) sum = (sum * 31 + n) % 1_000_003
  return sum
}
export function rememberAll(): number {
  return kept.push(...[1, 2].map(() => Array(50_000).fill(0.5)))
}
export function discardAll(): number {
  return Array(500_000).fill(0.5).length
}
`
const OPERATOR = 'operator-token-of-this-test-0123456789'
const READER = 'reader-token-of-this-test-0123456789'
const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-profiles-'))
const nodes: MonitoredNode[] = []
let web: MonitoredNode

const ask = (method: string, where: string, token = OPERATOR) =>
  web.json(`/mgmt/v1${where}`, { method, headers: { authorization: `Bearer ${token}` } })
const run = (...words: string[]) =>
  mpreg(['profile', ...words], { MPREG_MONITORING_URL: web.url, MPREG_MONITORING_TOKEN: OPERATOR })

/** Bundles the application, and keeps calling some of its functions during the test. */
async function keepCalling(names: readonly string[], output: OutputOptions): Promise<() => void> {
  const input = path.join(folder, 'report.ts')
  const file = path.join(mkdtempSync(path.join(folder, 'dist-')), 'app.mjs')
  writeFileSync(input, SOURCE)
  await build({ input, output: { ...output, file } })
  const app = await import(pathToFileURL(file).href)
  // In production, V8 has optimized the code long before a profile begins.
  for (const name of names) app[name]()
  const timers = names.map((name) => setInterval(app[name], 50))
  const stop = () => timers.forEach(clearInterval)
  onTestFinished(stop)
  return stop
}

beforeAll(async () => {
  web = await startMonitored({
    name: 'web',
    monitoringToken: OPERATOR,
    monitoringReadToken: READER,
  })
  nodes.push(web)
  for (const own of [{ name: 'api' }, { name: 'closed', profiling: false }])
    nodes.push(await startMonitored({ ...own, peers: [web.node.url] }))
  const areLinked = async () => expect((await ask('GET', '/work')).body.answered).toBe(3)
  await vi.waitFor(areLinked, { timeout: 60_000, interval: 300 })
})

afterAll(async () => {
  for (const node of nodes) await node.stop()
  rmSync(folder, { recursive: true, force: true })
})

it.each([
  [{ sourcemap: true }, /report\.ts:7$/],
  [{ sourcemap: 'inline', minify: true }, /report\.ts:5$/],
  [{}, /app\.mjs:\d+$/],
] as const)(
  'names the function, file and line that use the time, with %j',
  async (output, place) => {
    await keepCalling(['renderRows'], output)
    const { body } = await ask('POST', '/profiles?node=api&seconds=1')
    expect([...Value.Errors(managementAnswers['/profiles'], body)]).toEqual([])
    expect(body.profile.hotspots[0]).toMatchObject({
      name: 'renderRows',
      place: expect.stringMatching(place),
    })
  },
)

it('names the function whose allocations stay, and shows the profile again to operators only', async () => {
  await keepCalling(['rememberAll', 'discardAll'], { sourcemap: true })
  const { profile } = JSON.parse((await run('--heap', '--seconds', '1', '--format', 'json')).stdout)
  expect(profile.hotspots[0].name).toBe('rememberAll')
  expect((await run(profile.id)).stdout).toMatch(/rememberAll .*report\.ts:10 /)
  expect((await nodes[1]?.json(`/mgmt/v1/profiles/${profile.id}`))?.body.profile).toEqual(profile)
  expect((await ask('GET', `/profiles/${profile.id}`, READER)).status).toBe(403)
  expect((await ask('POST', '/profiles', READER)).status).toBe(403)
})

it('gives no profile to a stranger, although monitoring needs no token', async () => {
  const open = await startMonitored({ monitoringRequireToken: false })
  onTestFinished(() => open.stop())
  const headers = { 'x-forwarded-for': '192.0.2.1' }
  expect((await open.json('/mgmt/v1/work', { headers })).status).toBe(200)
  expect((await open.json('/mgmt/v1/profiles', { method: 'POST', headers })).status).toBe(403)
})

it('says why it gives no profile', async () => {
  expect((await run('--node', 'closed')).stderr).toMatch(/profiling is off on closed/)
  expect((await run('--node', 'nobody')).stderr).toMatch(/no node "nobody"/)
  expect((await run('--seconds', '31')).stderr).toMatch(/from 1 to 30/)
  expect((await run('01OLD')).stderr).toMatch(/keeps only its latest profiles/)
})

it.skipIf(skipBrowser)('draws a flame graph that zooms to a function', async () => {
  const stopCalling = await keepCalling(['renderRows'], { sourcemap: true })
  const { id } = (await ask('POST', '/profiles?seconds=1')).body.profile
  stopCalling()
  const browser = await startChromium()
  onTestFinished(() => browser.close())
  const { complaints, page } = await visit(browser, `${nodes[1]?.url}/ui/profiles/${id}`)
  await page.locator('.flame .application', { hasText: 'renderRows' }).first().click()
  await page.getByText(/^renderRows at .*report\.ts:5: \d+ ms$/).waitFor()
  expect(complaints).toEqual([])
})

it('takes a new profile for a request that follows another at once', async () => {
  const take = async () =>
    (await ask('POST', '/profiles?node=api&kind=heap&seconds=1')).body.profile.id
  expect(await take()).not.toBe(await take())
})
