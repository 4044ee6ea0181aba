/** The view of a trace ends at a node of the last release, whose own traces can still be read. */
import { expect, it, onTestFinished, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { connectAgent } from '../support/mcp-client.ts'
import { STORAGES, startNode } from '../support/nodes.ts'
import { mpreg } from '../support/run-mpreg.ts'
import { buildRelease } from './releases.ts'

const WAIT = { timeout: 60_000, interval: 200 }

const measuredAt = ({ url }: present.Node) =>
  vi.waitFor(async () => {
    const { stdout } = await mpreg(['work', 'list', '--json'], { MPREG_URL: url })
    expect(stdout).toContain('charge')
  }, WAIT)

it('marks a node of 0.7.0 as the end of the view', async () => {
  const released: typeof present = await import(buildRelease('0.7.0').module('index.js'))
  const settings = { monitoringEnabled: true, monitoringPort: 0, gossipInterval: 0.25 }
  const newer = await startNode(present, { ...settings, name: 'newer', defaults: '0.8' })
  const older = await startNode(released, { ...settings, name: 'older', peers: [newer.url] })
  let requestId = ''
  const reserve = (call: present.Call) => {
    requestId = call.requestId
    throw new RangeError('sold out')
  }
  older.register('reserve', reserve, { withCall: true })
  // This client's nested call has the member that 0.7.0 does not know.
  await using client = await present.connect({ url: older.url })
  newer.register('checkout', (isDirect: boolean) =>
    isDirect ? client.call('reserve') : newer.call('reserve'),
  )
  const failure = (isDirect: boolean) =>
    newer.call('checkout', isDirect).catch((error) => error) as Promise<present.MpregError>
  expect((await failure(true)).message).toContain('sold out')

  const run = (...words: string[]) => mpreg(words, { MPREG_URL: newer.url })
  await vi.waitFor(async () => {
    const { stdout } = await run('trace', 'show', (await failure(false)).traceId ?? '')
    expect(stdout).toMatch(
      /reserve on older:\n +The view ends here, because that node runs an older/,
    )
  }, WAIT)
  expect((await run('trace', 'list')).stderr).toContain(
    'traces of older are missing (an older release)',
  )
  const ofOlder = await mpreg(['trace', 'show', requestId], { MPREG_URL: older.url })
  expect(ofOlder.stdout).toMatch(/reserve .*sold out/)
  expect(await mpreg(['tap'], { MPREG_URL: older.url })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('older release'),
  })
}, 300_000)

it('shows a failed call of a node of release 0.7.0, which has no whole traces', async () => {
  const released: typeof present = await import(buildRelease('0.7.0').module('index.js'))
  const node = await startNode(released, { monitoringEnabled: true })
  node.register('charge', () => Promise.reject(new Error('the bank is down')))
  await expect(node.call('charge')).rejects.toThrow('the bank is down')
  const agent = await connectAgent(['--url', node.url])
  onTestFinished(() => agent.client.close())
  const [{ id }] = (await agent.call('trace')).data.answer.calls

  expect((await agent.call('trace', { id })).data.answer.call).toMatchObject({ id })
  expect((await agent.call('trace', { id: 'other' })).advice).toContain('does not know this')
  expect((await agent.call('trace', { names: ['charge'] })).advice).toContain('older release')
  expect(await mpreg(['trace', 'show', id], { MPREG_URL: node.url })).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('charge'),
  })
}, 300_000)

it.for(STORAGES)(
  'has the stored evidence of %s again after a rollback to 0.7.0',
  { timeout: 300_000 },
  async ([, create]) => {
    const released: typeof present = await import(buildRelease('0.7.0').module('index.js'))
    const settings = { ...(await create()), monitoringEnabled: true, monitoringPort: 0 }
    const first = await startNode(present, { ...settings, defaults: '0.8' })
    first.register('charge', () => Promise.reject(new Error('the bank is down')))
    const { traceId = '' } = (await first
      .call('charge')
      .catch((error) => error)) as present.MpregError
    await measuredAt(first)
    await first.stop()

    const older = await startNode(released, { ...settings, defaults: '0.7' })
    await measuredAt(older)
    await older.stop()

    const last = await startNode(present, { ...settings, defaults: '0.8' })
    const { stdout } = await mpreg(['trace', 'show', traceId], { MPREG_URL: last.url })
    expect(stdout).toMatch(/charge failed.*the bank is down/s)
  },
)
