/**
 * Runs a node of cluster alpha with three other clusters on real sockets: beta is healthy, gamma
 * refuses connections, and delta dies. Slow clusters are tested in virtual time, because on a busy
 * machine every cluster is slow.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createSocketFabric, type SocketFabric, waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { createFederation, type Federation } from './clusters.ts'

const CLUSTERS = ['beta', 'gamma', 'delta'] as const
const [BETA, GAMMA, DELTA] = [0, 1, 2]
/** A generous timeout, in case the machine is busy. */
const PATIENCE_MS = 60_000

let others: SocketFabric
let alpha: MonitoredNode
const lines: string[] = []

beforeAll(async () => {
  others = await createSocketFabric({
    nodes: { nodes: 3, seeds: () => [] },
    settings: (index) => ({
      clusterId: CLUSTERS[index] as string,
      // The other clusters admit alpha but do not dial it, so each has only one link.
      ...(index !== GAMMA && {
        federationConfig: {
          federationMode: 'explicit_bridging',
          allowedForeignClusterIds: ['alpha'],
        },
      }),
    }),
    prepare: (node, index) => {
      if (index !== GAMMA) node.register('where', () => CLUSTERS[index])
    },
  })
  alpha = await startMonitored(
    {
      clusterId: 'alpha',
      logLevel: 'INFO',
      recoverySlowRoundTripMs: 10 * PATIENCE_MS,
      peers: [others.url(BETA), others.url(GAMMA), others.url(DELTA)],
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: CLUSTERS.map((remoteClusterId) => ({ remoteClusterId })),
      },
    },
    undefined,
    { logSink: (line) => void lines.push(line) },
  )
  await waitUntil(
    'alpha knows the functions of beta and delta',
    () => alpha.node.explain.function('where').candidates.length === 2,
    PATIENCE_MS,
  )
})

afterAll(async () => {
  await alpha?.stop()
  await others?.close()
})

const troubles = () =>
  Object.fromEntries((alpha.node.recovery?.clusters() ?? []).map((one) => [one.cluster, one]))
const inTrouble = (cluster: string, step: string) =>
  waitUntil(`step ${step} for ${cluster}`, () => troubles()[cluster]?.step === step, PATIENCE_MS)

async function explain(name: string): Promise<string> {
  const { code, stderr, stdout } = await mpreg(['explain', 'recovery', name, '--url', alpha.url])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout
}

// Each test continues from the state in which the previous one left the four clusters.
describe('recovery', { shuffle: false }, () => {
  it('backs off from dialling a cluster that refuses connections, and reports the refusal', async () => {
    await inTrouble('gamma', 'exponential_backoff')
    expect(troubles().gamma).toMatchObject({ condition: 'refused' })
    const text = await explain('gamma')
    expect(text).toMatch(/^recovery gamma: refused since .+\nits nodes refuse the link\n/)
    expect(text).toMatch(
      / failed +\S+: (?:a dial|\d+ dials) failed: .+cluster_id mismatch\. Local: gamma, Remote: alpha/,
    )
    expect(text).toContain(`dials ${others.url(GAMMA)} `)
  })

  it('redials a dead cluster at once and then with back-off, and calls another cluster in the meantime', async () => {
    await others.crash(DELTA)
    await inTrouble('delta', 'exponential_backoff')
    expect(troubles().delta).toMatchObject({ condition: 'unreachable' })
    expect(await alpha.node.call('where')).toBe('beta')
    const text = await explain('delta')
    expect(text).toMatch(
      /^recovery delta: unreachable since .+\nnone of its nodes can be reached, directly or through another cluster\n/,
    )
    expect(text).toMatch(/ failed +\S+: its link ended: .+ failed: .+nothing listens there/)
    expect(text).toMatch(/ next +dials ws:/)
    expect(text).toMatch(/ ago +exponential_backoff: unreachable: retries with increasing delays\n/)
  })

  it('ends for a cluster when it answers again, and neither earlier nor for other clusters', async () => {
    expect(Object.keys(troubles()).sort()).toEqual(['delta', 'gamma'])
    await others.start(DELTA)
    await waitUntil('delta answers again', () => troubles().delta === undefined, PATIENCE_MS)
    expect(await explain('delta')).toMatch(
      /^recovery delta: healthy since .+\nits nodes answer\n[\s\S]+ ago +recovered after \d+ s\n$/,
    )
    expect(Object.keys(troubles()).sort()).toEqual(['gamma'])
  })

  it('logs each step under its scope, and counts it', async () => {
    const logged = lines.filter((line) => line.includes('mpreg.fabric.resilience'))
    for (const step of [
      'cluster=delta condition=unreachable step=exponential_backoff',
      'cluster=gamma condition=refused step=exponential_backoff',
    ]) {
      expect(logged.filter((line) => line.includes(step))).toHaveLength(1)
    }
    expect(logged.filter((line) => /cluster=delta recovered after \d+ s/.test(line))).toHaveLength(
      1,
    )
    const text = await (await alpha.get('/metrics/prometheus')).text()
    const counted = (name: string) =>
      Number(
        text
          .split('\n')
          .find((line) => line.startsWith(name))
          ?.split(' ')[1],
      )
    expect(counted('mpreg_recovery_steps_total{step="exponential_backoff"}')).toBe(
      logged.filter((line) => line.includes('step=exponential_backoff')).length,
    )
    expect(counted('mpreg_recoveries_total{outcome="recovered"}')).toBe(
      logged.filter((line) => line.includes(' recovered after ')).length,
    )
    expect(counted('mpreg_recovery_clusters{condition="refused"}')).toBe(1)
  })

  it('can also be explained for a node, and lists the known clusters when asked about an unknown one', async () => {
    expect(await explain(others.url(GAMMA))).toMatch(/refused/)
    expect(await explain('gama')).toMatch(
      /unknown\n.+Did you mean 'gamma'\? Other clusters: beta \(healthy\), delta \(healthy\), gamma \(refused\)/,
    )
  })
})

/** Returns the recovery state that the first node of alpha has for beta. */
const aboutBeta = ({ fabric }: Federation) =>
  fabric
    .node(0)
    .recovery?.clusters()
    .find(({ cluster }) => cluster === 'beta')

async function federation(clusters: readonly string[]): Promise<Federation> {
  const bridges = clusters.flatMap((one, index) =>
    clusters.slice(index + 1).map((other) => [one, other] as const),
  )
  const built = await createFederation({
    nodes: Object.fromEntries(clusters.map((cluster) => [cluster, 1])),
    bridges,
  })
  onTestFinished(() => built.fabric.close())
  await built.fabric.until(() => built.routed(), 30_000)
  return built
}

describe('recovery in virtual time', () => {
  it('routes calls away from a slow cluster while a faster one has the function', async () => {
    const built = await federation(['alpha', 'beta', 'delta'])
    const { fabric } = built
    const alpha = fabric.node(0)
    fabric.register(1, 'where', () => 'beta')
    fabric.register(2, 'where', () => 'delta')
    await fabric.until(() => alpha.explain.function('where').candidates.length === 2, 30_000)
    const answers = async () =>
      new Set(await Promise.all(Array.from({ length: 8 }, () => fabric.call(0, 'where'))))
    expect(await answers()).toContain('beta')

    // A round trip of 400 ms is too long for a call that can go elsewhere, but short enough not to
    // trigger failure detection.
    fabric.conditions(0, 1, { latency: 200 })
    fabric.conditions(1, 0, { latency: 200 })
    await fabric.until(() => aboutBeta(built) !== undefined, 60_000)
    expect(aboutBeta(built)).toMatchObject({ condition: 'slow', step: 'graceful_degradation' })
    expect(await answers()).toEqual(new Set(['delta']))
    const { evidence, reason, verdict } = await alpha.explain.of('recovery', 'beta')
    expect([verdict, reason]).toEqual(['slow', 'it answers, but slowly'])
    expect(evidence?.map(({ text, what }) => `${what} ${text}`)).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^failed ws:\S+: a round trip takes \d{3,} ms$/),
        'next calls it as before when a round trip takes less than 240 ms',
      ]),
    )
    const step = 'cluster=beta condition=slow step=graceful_degradation'
    expect(fabric.records(0).filter(({ message }) => message.includes(step))).toHaveLength(1)

    fabric.crash(2)
    await fabric.until(() => alpha.recovery?.clusters().length === 2, 60_000)
    expect(await answers()).toEqual(new Set(['beta']))
  })

  it('routes through another cluster when a direct link is lost, and uses the link again when it returns', async () => {
    const built = await federation(['alpha', 'gamma', 'beta'])
    built.sever('alpha', 'beta')
    await built.fabric.until(() => aboutBeta(built)?.condition === 'rerouted', 30_000)
    expect(aboutBeta(built)).toMatchObject({
      step: 'failover',
      doing: 'sends over another route: alpha > gamma > beta',
    })
    expect(await built.callFrom(0, 'beta')).toBe('beta')
    built.fabric.heal()
    await built.fabric.until(() => aboutBeta(built) === undefined, 120_000)
  })

  it('sends nothing to a frozen cluster whose links are still open, until it answers', async () => {
    const built = await federation(['alpha', 'beta'])
    built.fabric.stall(1, 30_000)
    await built.fabric.until(() => aboutBeta(built)?.condition === 'silent', 29_000)
    expect(aboutBeta(built)).toMatchObject({
      step: 'circuit_breaker',
      next: 'resumes sending when a probe is answered',
    })
    await built.fabric.until(() => aboutBeta(built) === undefined, 60_000)
  })
})
