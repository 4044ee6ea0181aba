/**
 * One node of each earlier release and nodes of this checkout form one fabric and serve each
 * other's clients. Each earlier release shares a cluster with this one. In the first cluster the
 * old node joins the new one, and in the others the new node joins the old one.
 */
import { fileURLToPath } from 'node:url'
import semver from 'semver'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { connect } from '../../src/client-node.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { type Actor, startActor, startActorHere } from '../support/actor.ts'
import { tested } from '../support/matrix.ts'
import { endLeftovers, mpreg, startProgram } from '../support/run-mpreg.ts'
import { buildAllReleases, RELEASES, type Release } from './releases.ts'

const PATIENCE = { timeout: 200_000, interval: 50 }
const COMMANDS = fileURLToPath(new URL('./commands.ts', import.meta.url))

interface Cluster {
  readonly id: string
  readonly release: Release
  /** The names of the cluster's nodes. */
  readonly older: string
  readonly newer: string
}

const BUILT = await buildAllReleases()
/** Calls must also cross clusters, so a single release gets two of them. */
const CLUSTERS = (BUILT.length > 1 ? BUILT : [...BUILT, ...BUILT]).map(
  (release, index): Cluster => {
    const id = `${index < BUILT.length ? 'v' : 'w'}${release.version.replaceAll('.', '-')}`
    return { id, release, older: `${id}-old`, newer: `${id}-new` }
  },
)
/** Presence and the merging of queues came with 0.3.0. */
const BEFORE_0_3 = CLUSTERS.filter(({ release }) => semver.lt(release.version, '0.3.0'))
const SINCE_0_3 = CLUSTERS.filter((cluster) => !BEFORE_0_3.includes(cluster))
const [FIRST, ...OTHERS] = CLUSTERS as [Cluster, ...Cluster[]]
const NAMES = CLUSTERS.flatMap(({ newer, older }) => [newer, older])
const pairs = NAMES.flatMap((from) => NAMES.filter((to) => to !== from).map((to) => ({ from, to })))
/** Within each cluster, each release sends requests to the other. */
const visits = CLUSTERS.flatMap(({ newer, older }) => [
  { from: newer, to: older },
  { from: older, to: newer },
])

describe(`a fabric of ${tested(...RELEASES).join(', ')} and this release`, () => {
  const actors = new Map<string, Actor>()
  const actor = (name: string) => actors.get(name) as Actor

  function settingsOf(name: string, peers: readonly string[], port = 0): SettingsInput {
    const { id } = CLUSTERS.find(({ newer, older }) => [newer, older].includes(name)) as Cluster
    return {
      host: '127.0.0.1',
      port,
      name,
      clusterId: id,
      peers: peers.map((peer) => actor(peer).url),
      // The cost of gossip grows with the fabric, and half of the nodes share one event loop.
      gossipInterval: 0.075 * NAMES.length,
      enableDefaultQueue: true,
      monitoringPort: 0,
      logLevel: 'ERROR',
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: CLUSTERS.filter((other) => other.id !== id).map((other) => ({
          remoteClusterId: other.id,
        })),
      },
    }
  }
  async function start(name: string, peers: readonly string[], port?: number): Promise<void> {
    const release = CLUSTERS.find(({ older }) => older === name)?.release
    const started = await (release === undefined
      ? startActorHere()
      : startActor(release.module('index.js')))
    actors.set(name, started)
    await started.start(settingsOf(name, peers, port))
  }
  const call = (from: string, fun: string, ...args: unknown[]) =>
    actor(from).ask('node', 'call', fun, ...args)
  const everybodyAnswersEverybody = () =>
    vi.waitFor(async () => {
      for (const { from, to } of pairs)
        expect(await call(from, `at.${to}`), `${from} asks ${to}`).toBe(to)
    }, PATIENCE)

  beforeAll(async () => {
    await start(FIRST.newer, [])
    await start(FIRST.older, [FIRST.newer])
    for (const { newer, older } of OTHERS) {
      await start(older, [FIRST.newer])
      await start(newer, [older, FIRST.older])
    }
    await everybodyAnswersEverybody()
  })
  afterAll(async () => {
    endLeftovers()
    await Promise.all([...actors.values()].map((started) => started.end()))
  })

  it.for(pairs)('$from calls $to, and is told why a call fails', async ({ from, to }) => {
    expect(await call(from, `add.${to}`, 40, 2)).toBe(42)
    // A remote failure is returned as a value by one release, and thrown as an error by the other.
    const failure = await call(from, `fail.${to}`).catch((error: Error) => error.message)
    expect(JSON.stringify(failure)).toContain(`${to} is out of figs`)
  })

  it.for(SINCE_0_3)('$older and $newer share presence', async ({ newer, older }) => {
    await using atOld = await connect(actor(older).url)
    await using atNew = await connect(actor(newer).url)
    await atOld.subscribe('room.8', () => {}, { presence: older })
    await atNew.subscribe('room.8', () => {}, { presence: newer })
    for (const client of [atOld, atNew]) {
      const members = async () => (await client.presence('room.8')).map(({ data }) => data).sort()
      await expect.poll(members, PATIENCE).toEqual([newer, older])
    }
  })

  it.for(BEFORE_0_3)(
    '$older refuses presence, but its messages reach members on other nodes',
    async ({ newer, older }) => {
      await using atOld = await connect(actor(older).url)
      await using atNew = await connect(actor(newer).url)
      const refusal = /the node does not support presence, because it runs an earlier release/
      await expect(atOld.presence('room.7')).rejects.toThrow(refusal)
      await expect(atOld.subscribe('room.7', () => {}, { presence: 'max' })).rejects.toThrow(
        refusal,
      )

      const got: unknown[] = []
      await atOld.subscribe('room.7', () => {})
      await atNew.subscribe('room.7', ({ payload }) => got.push(payload), { presence: newer })
      await vi.waitFor(async () => {
        await atOld.publish('room.7', older)
        expect(got).toContain(older)
      }, PATIENCE)
      expect(await atNew.presence('room.7')).toMatchObject([{ data: newer }])
    },
  )

  it.for(visits)(
    'a client of $from calls, publishes and subscribes on $to',
    async ({ from, to }) => {
      await actor(from).ask('program', 'connect', actor(to).url)
      const client = (method: string, ...args: unknown[]) =>
        actor(from).ask('client', method, ...args)
      for (const name of NAMES) expect(await client('call', `at.${name}`)).toBe(name)
      const graph = [
        { name: 'first', fun: `add.${from}`, args: [1, 2] },
        { name: 'second', fun: `add.${to}`, args: ['first', 4] },
      ]
      expect(await client('request', graph)).toEqual({ second: 7 })
      await expect(client('call', 'nobody.has.this')).rejects.toThrow('Command not found')
      const news = `by a client of ${from}`
      await client('publish', 'news.client', news)
      await vi.waitFor(async () => {
        expect(await actor(from).ask('program', 'heard')).toMatchObject({
          client: expect.arrayContaining([news]),
        })
      }, PATIENCE)
    },
  )

  it.for(CLUSTERS)(
    'partial results pass through $older, and a call still gets its result if one end does not support them',
    async ({ id, newer, older }) => {
      // Release 0.1.0 sends no partial results, and does not support calls that wait.
      const streams = id !== 'v0-1-0'
      const elsewhere = CLUSTERS.find((other) => other.id !== id)?.newer
      const rows = async (from: string, at: string, of = '') => {
        await actor(from).ask('program', 'connect', actor(at).url)
        return actor(from).ask('program', 'stream', `rows.${of}`)
      }
      expect(await rows(newer, newer, elsewhere)).toEqual({ parts: [1, 2, 3], result: elsewhere })
      expect(await rows(newer, older, newer)).toEqual({
        parts: streams ? [1, 2, 3] : [],
        result: newer,
      })
      expect(await call(older, `rows.${elsewhere}`)).toBe(elsewhere)
      await expect(actor(newer).ask('program', 'waitForNews', `at.${older}`)).rejects.toThrow(
        streams ? 'news' : 'does not support waitFor',
      )
    },
  )

  it.for(CLUSTERS)(
    'a call can wait and be streamed on $newer, even if $older runs it',
    async ({ newer, older }) => {
      await actor(newer).ask('program', 'connect', actor(newer).url)
      expect(await actor(newer).ask('program', 'stream', `at.${older}`)).toEqual({
        parts: [],
        result: older,
      })
      await expect(actor(newer).ask('program', 'waitForNews', `add.${older}`)).rejects.toThrow(
        'news',
      )
      let isOver = false
      const answer = actor(newer)
        .ask('program', 'waitForNews', `add.${older}`, PATIENCE.timeout)
        .finally(() => {
          isOver = true
        })
      await vi.waitFor(async () => {
        await actor(older).ask('node', 'publish', 'news.late', 'figs')
        expect(isOver).toBe(true)
      }, PATIENCE)
      expect(await answer).toBe('figs!')
    },
  )

  it('each publication reaches every node once', async () => {
    await vi.waitFor(async () => {
      for (const name of NAMES) {
        expect(await actor(name).ask('node', 'explainTopic', 'news.all'), name).toMatchObject({
          nodes_total: NAMES.length,
        })
      }
    }, PATIENCE)
    for (const name of NAMES) await actor(name).ask('node', 'publish', 'news.all', `by ${name}`)
    const expected = NAMES.map((name) => `by ${name}`).sort()
    for (const name of NAMES) {
      const heardOfAll = async () => {
        const { node } = (await actor(name).ask('program', 'heard')) as { node: string[] }
        return node.filter((text) => expected.includes(text)).sort()
      }
      await vi.waitFor(async () => expect(await heardOfAll(), name).toEqual(expected), PATIENCE)
    }
  })

  it.for(SINCE_0_3)('queues of $older and $newer merge', async ({ id, newer, older }) => {
    const queue = `parcels.${id}`
    await call(newer, 'queue_create', queue)
    await actor(older).ask('queues', 'create', queue)
    await call(older, 'queue_send', queue, 'kept')
    await expect.poll(() => actor(newer).ask('queues', 'discover', queue), PATIENCE).toHaveLength(2)
    expect(await call(newer, 'queue_merge', queue)).toMatchObject({ not_merged: [] })
    await expect
      .poll(() => call(newer, 'queue_receive', queue), PATIENCE)
      .toMatchObject([{ payload: 'kept' }])
  })

  it.for(BEFORE_0_3)(
    'a queue of $older keeps its messages, and merging names its node',
    async ({ id, newer, older }) => {
      const queue = `parcels.${id}`
      expect(await call(newer, 'queue_create', queue)).toMatchObject({ created: true })
      await actor(older).ask('queues', 'create', queue)
      await call(older, 'queue_send', queue, 'kept')
      await vi.waitFor(
        async () => expect(await actor(newer).ask('queues', 'discover', queue)).toHaveLength(2),
        PATIENCE,
      )
      expect(await call(newer, 'queue_merge', queue)).toMatchObject({
        node_id: actor(newer).url,
        not_merged: [
          { node_id: actor(older).url, problem: expect.stringContaining('queue_merge') },
        ],
      })
      expect(await call(older, 'queue_receive', queue)).toMatchObject([{ payload: 'kept' }])
    },
  )

  it.for(pairs)(
    '$from sends to a queue of $to, and its message is consumed once',
    async ({ from, to }) => {
      const queue = `of.${to}.for.${from}`
      await actor(to).ask('queues', 'create', queue)
      await vi.waitFor(
        async () => expect(await actor(from).ask('queues', 'discover', queue)).toHaveLength(1),
        PATIENCE,
      )
      expect(await actor(from).ask('queues', 'sendAnywhere', queue, { no: 42 })).toMatchObject({
        success: true,
        delivered_to: [settingsOf(to, []).clusterId],
      })
      const consumer = (fun: string, more = {}) =>
        actor(to).ask(
          'node',
          'callWith',
          { kwargs: { queue_name: queue, subscriber_id: 'worker', ...more } },
          fun,
        )
      const [message, ...others] = (await consumer('queue_receive', { max_messages: 10 })) as {
        message_id: string
        payload: unknown
      }[]
      expect([message?.payload, others]).toEqual([{ no: 42 }, []])
      expect(await consumer('queue_ack', { message_id: message?.message_id })).toEqual({
        acknowledged: true,
      })
    },
  )

  it.for(visits)('the command line of $from works against a node of $to', async ({ from, to }) => {
    const { monitoringUrl, url } = actor(to)
    const env = { MPREG_URL: url, MPREG_MONITORING_URL: monitoringUrl }
    const queue = `seen.by.${from}`
    await actor(to).ask('queues', 'create', queue)
    await vi.waitFor(
      async () => expect(await actor(to).ask('queues', 'discover', queue)).toHaveLength(1),
      PATIENCE,
    )
    const says = [
      [['client', 'call', `add.${to}`, '1', '2'], '3'],
      [['client', 'list-peers'], actor(from).url],
      [['queue', 'list'], queue],
      [['explain', 'function', `at.${from}`], actor(from).url],
      [['monitor', 'status'], 'Health'],
    ] as const
    const outputs = await outputsOf(
      from,
      says.map(([args]) => args),
      env,
    )
    for (const [i, [args, expected]] of says.entries())
      expect(outputs[i], args.join(' ')).toMatch(expected)
  })

  it.for(CLUSTERS)(
    '$newer leaves with a goodbye, $older notices, and they reconnect after its restart',
    async ({ newer, older }) => {
      const { url } = actor(newer)
      const lists = async () =>
        ((await actor(older).ask('node', 'listPeers')) as { url: string }[]).map((peer) => peer.url)
      expect(await lists()).toContain(url)
      await actor(newer).ask('node', 'stop')
      await vi.waitFor(async () => expect(await lists()).not.toContain(url), PATIENCE)
      await expect(call(older, `at.${newer}`)).rejects.toThrow('Command not found')
      await actor(newer).end()
      await start(newer, [older], Number(new URL(url).port))
      await everybodyAnswersEverybody()
    },
  )
})

/** Runs commands that must succeed with the release of the named node, and returns their output. */
async function outputsOf(
  name: string,
  commands: readonly (readonly string[])[],
  env: Record<string, string>,
): Promise<readonly string[]> {
  const release = CLUSTERS.find(({ older }) => older === name)?.release
  if (release === undefined) {
    const outputs: string[] = []
    for (const args of commands) {
      const { code, stderr, stdout } = await mpreg(args, env)
      expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
      outputs.push(stdout)
    }
    return outputs
  }
  const { stderr, stdout } = await startProgram(
    COMMANDS,
    [release.module('cli/main.js'), JSON.stringify(commands)],
    env,
  ).finished
  expect(stderr).toBe('')
  const outputs = stdout.split('exit code 0\n')
  expect(outputs.pop()).toBe('')
  expect(outputs).toHaveLength(commands.length)
  return outputs
}
