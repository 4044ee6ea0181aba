/** Replaces three busy nodes of the last release, one at a time. */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import { type Client, connect, connectCluster, type SettingsInput } from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { STORAGES } from '../support/nodes.ts'
import { sampleOf } from '../support/sampled.ts'
import type { Deployment } from './application.ts'
import { leaveWorkOpen, type Scene } from './open-work.ts'
import { checkOutRelease, LAST_RELEASE } from './releases.ts'
import type { TrafficOptions, TrafficReport } from './traffic.ts'

const NAMES = ['oak', 'elm', 'ash']
/** With SQLite, oak has the queues. So each release works on the queues of the other. */
const UPGRADE_ORDER = [1, 0, 2]
/** The old program of this node has no `defaults`. */
const WITHOUT_DEFAULTS = 'ash'
const NEW = new URL('../../src/index.ts', import.meta.url).href

let checkout: string
let old: string

beforeAll(() => {
  checkout = mkdtempSync(join(tmpdir(), 'mpreg-release-'))
  checkOutRelease(LAST_RELEASE, checkout)
  old = pathToFileURL(join(checkout, 'src', 'index.ts')).href
})
afterAll(() => rmSync(checkout, { recursive: true }))

/** Resolves when the program is ready. */
async function startProgram(file: string, options: Deployment | TrafficOptions) {
  // The tests' preload serves only this checkout, so the release has a compile cache of its own.
  const ofRelease = { NODE_OPTIONS: '', NODE_COMPILE_CACHE: join(checkout, '.compiled') }
  const env = { ...process.env, ...(options.entry === old && ofRelease) }
  const child = fork(new URL(file, import.meta.url), [JSON.stringify(options)], {
    execArgv: [],
    env,
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => void (child.kill('SIGKILL') && (await exited)))
  async function nextMessage(): Promise<unknown> {
    const ended = exited.then(([code]) => [new Error(`${file} has ended with ${code}`)])
    const [message] = await Promise.race([once(child, 'message'), ended])
    if (message instanceof Error) throw message
    return message
  }
  await nextMessage()
  return {
    ask(message: 'round' | 'end') {
      child.send(message)
      return nextMessage() as Promise<TrafficReport>
    },
    async stop() {
      child.kill('SIGTERM')
      expect(await exited).toEqual([0, null])
    },
  }
}

it.for(STORAGES)(
  `a rolling upgrade from ${LAST_RELEASE} on %s loses nothing`,
  { timeout: 600_000 },
  async ([, createStorage]) => {
    const { databaseUrl = null, persistenceConfig } = await createStorage()
    const folder = mkdtempSync(join(checkout, 'cluster-'))
    const effectsFile = join(folder, 'effects')
    writeFileSync(effectsFile, '')
    const ports = await freePorts(NAMES.length)
    const urls = ports.map((port) => `ws://127.0.0.1:${port}`)

    function deploy(at: number, entry: string, peers: number) {
      const name = NAMES[at] as string
      const hasDefaults = entry === old && name !== WITHOUT_DEFAULTS
      const storage: SettingsInput = databaseUrl
        ? { databaseUrl }
        : {
            peers: urls.toSpliced(at, 1),
            coordinationMembers: urls,
            enableDefaultQueue: true,
            persistenceConfig: {
              mode: 'sqlite',
              dataDir: join(`${persistenceConfig?.dataDir}`, name),
            },
          }
      const settings: SettingsInput = {
        name,
        host: '127.0.0.1',
        port: ports[at],
        clusterId: 'shop',
        logLevel: 'CRITICAL',
        drainSeconds: 3,
        ...storage,
        ...(hasDefaults && { defaults: '0.8' }),
      }
      // Without `defaults`, the last release runs no cleanups, which the open work expects.
      const hasOpenWork = hasDefaults || entry === NEW
      return startProgram('application.ts', { entry, settings, effectsFile, peers, hasOpenWork })
    }

    const nodes: Awaited<ReturnType<typeof deploy>>[] = []
    for (const at of NAMES.keys()) nodes.push(await deploy(at, old, at))
    const traffic = await Promise.all(
      Object.entries({ old, new: NEW }).map(([name, entry]) =>
        startProgram('traffic.ts', { entry, name, seeds: urls }),
      ),
    )
    await using cluster = await connectCluster({ seeds: urls })
    const scene: Scene = {
      client: cluster as unknown as Client,
      databaseUrl: databaseUrl ?? undefined,
      async untilKnown(queue) {
        for (const url of urls) {
          await using node = await connect({ url })
          await expect.poll(() => node.call('queue_list', queue), { message: url }).toHaveLength(1)
        }
      },
      get effects() {
        return readFileSync(effectsFile, 'utf8').split('\n')
      },
    }

    /** The consumer's node is replaced while it has jobs in flight. */
    async function leaveOpen(name: string, at: number) {
      const consumer = await connect({
        url: urls[at] as string,
        env: createRealEnv({ log: silentLog }),
      })
      onTestFinished(() => consumer.close())
      return leaveWorkOpen(name, scene, consumer)
    }
    const finishAll = await leaveOpen('whole', 0)
    for (const at of UPGRADE_ORDER) {
      const hasOwnWork = sampleOf(UPGRADE_ORDER).includes(at)
      const finishStage = hasOwnWork ? await leaveOpen(`stage${at}`, at) : undefined
      await Promise.all(traffic.map(({ ask }) => ask('round')))
      await nodes[at]?.stop()
      nodes[at] = await deploy(at, NEW, NAMES.length - 1)
      await finishStage?.(scene)
    }
    await finishAll(scene)

    for (const { cancelled, effects, errors } of await Promise.all(
      traffic.map(({ ask }) => ask('end')),
    )) {
      // Only a queue in SQLite or a Raft group is out of reach while a node restarts.
      expect(errors.filter((error) => databaseUrl || error.startsWith('call:'))).toEqual([])
      expect(cancelled.length).toBeGreaterThan(UPGRADE_ORDER.length)
      await expect.poll(() => [...new Set(effects).difference(new Set(scene.effects))]).toEqual([])
      for (const order of cancelled) {
        const run = cluster.workflows.get('order', `placed~${order}`)
        await expect
          .poll(() => run.status(), { message: order })
          .toMatchObject({ state: 'cancelled' })
      }
    }
    // A message may be delivered twice, but a step of a run that no crash has hit runs once.
    const steps = scene.effects.filter((effect) => /^(?:reserved|shipped|counted) /.test(effect))
    expect(steps.toSorted()).toEqual([...new Set(steps)].sort())
  },
)
