/** An operator restarts a supervised node through another node. */
import { afterEach, expect, it, vi } from 'vitest'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'
import { supervise } from '../../support/supervise.ts'

const TOKEN = 'operators-only'
const WAIT = { timeout: 60_000, interval: 50 }
const ends: (() => unknown)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
  endLeftovers()
})

it('a restart drains the node, exits it with a failure code, and waits for it to come back', async () => {
  const [port = 0, monitoringPort = 0] = await freePorts(2)
  const managed = { mgmtEnabled: true, monitoringToken: TOKEN }
  const oak = await startMonitored({ name: 'oak', supervised: false, ...managed })
  ends.push(oak.stop)
  const { codes, end } = supervise(
    [
      ...['--name', 'elm', '--peer', oak.node.url, '--port', `${port}`],
      ...['--monitoring-port', `${monitoringPort}`, '--monitoring-token', TOKEN],
    ],
    { MPREG_MGMT_ENABLED: 'true', MPREG_SUPERVISED: 'true', MPREG_GOSSIP_INTERVAL: '0.25' },
  )
  ends.push(end)
  const startOfElm = async (): Promise<number | undefined> => {
    const { nodes } = (await oak.json('/mgmt/v1/nodes')).body
    const elm = nodes.find(({ name }: { name: string }) => name === 'elm')
    return elm?.status === 'healthy' ? (elm.started_at ?? undefined) : undefined
  }
  const ask = (...words: readonly string[]) =>
    mpreg([...words, '--url', oak.url], { MPREG_MONITORING_TOKEN: TOKEN })
  const before = await vi.waitFor(async () => {
    const started = await startOfElm()
    expect(started).toBeGreaterThan(0)
    return started as number
  }, WAIT)

  expect(await ask('node', 'restart', 'oak')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no supervisor is known that would start it again'),
  })
  // Until elm has learned that oak is healthy, it considers itself the last node.
  await vi.waitFor(
    async () => expect((await ask('act', 'node', 'restart', 'elm', '--dry-run')).code).toBe(0),
    WAIT,
  )
  const done = await ask('node', 'restart', 'elm', '--seconds', '5', '--wait', '600')
  expect(done.code).toBe(0)
  expect(done.stderr + done.stdout).toContain(
    'ends with exit code 75, and its supervisor starts it again',
  )
  expect(done.stdout).toContain('elm is back')
  expect(codes).toEqual([75])
  await vi.waitFor(async () => expect(await startOfElm()).toBeGreaterThan(before), WAIT)
})
