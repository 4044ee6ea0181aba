/** Runs a simulated fabric with traffic, changes one thing at one node, and reads the problems. */
import { SettingsError } from '../../../../src/core/settings/index.ts'
import { PROBLEMS_FUNCTION, type Problem } from '../../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../../src/testing.ts'
import { FAR_CLUSTER, NEIGHBOR, type OtherAction } from './other-actions.ts'
import { type OtherValue, SMALL_BYTES } from './other-values.ts'

/**
 * The situations of the troubleshooting guide. In `peers`, the far node alone has the function. In
 * `placement`, a sibling has it too, but without the resource and in another version. In `returns`,
 * the far node restarts after the change. In `clusters`, it is three bridges away, and restarts
 * too.
 */
export type Situation = 'peers' | 'placement' | 'returns' | 'clusters'

export type TrafficKind = 'call' | 'publication' | 'send'

export interface Trial {
  readonly change: OtherValue | OtherAction
  readonly situation: Situation
  /** The node that gets the change. The client is at node 0, and the far node is the last. */
  readonly odd: number
  readonly usesLinkState: boolean
  readonly usesFallback: boolean
  /** Leaves out the other kinds of traffic, whose failures could lead the doctor to the cause. */
  readonly only?: TrafficKind
}

export interface Played {
  /** Why the node has not taken the change. */
  readonly refusal?: string
  /** The failed share of each kind of traffic near the end, with its latest error. */
  readonly failed: Readonly<Record<string, { share: number; error: string }>>
  readonly problems: readonly Problem[]
  /** What the changed node says itself. It is set only if node 0 no longer hears from it. */
  readonly problemsThere?: readonly Problem[]
}

export const TRAFFIC_NAMES = ['shop.price', 'c0', 'c3']
export const CLUSTERS_OF: Readonly<Record<Situation, readonly string[]>> = {
  peers: ['c0', 'c0'],
  placement: ['c0', 'c0', 'c0'],
  returns: ['c0', 'c0'],
  clusters: ['c0', 'c1', 'c2', 'c3', 'c3'],
}

const TICK_MS = 1_000
/** After the last restart, routes get this long to converge. */
const SETTLING_MS = 15_000
/** The work of this time counts, and its outcome is known after the next. */
const COUNTED_MS = 25_000
const ANSWERING_MS = 10_000
const PAYLOAD = 'x'.repeat(SMALL_BYTES + 1)

export async function play(trial: Trial): Promise<Played> {
  const { change, odd, situation } = trial
  const nodes = CLUSTERS_OF[situation].length
  const far = nodes - 1
  let isChanged = false
  using fabric = await createTestFabric({
    nodes,
    seed: 1,
    monitored: true,
    network: { exactBytes: true },
    settings: (index) => {
      const usual = settingsOf(trial, index)
      const isOdd = isChanged && index === odd && 'path' in change
      return isOdd ? withValue(usual, change.path, change.value) : usual
    },
  })
  const traffic = new Traffic(fabric, trial)
  await traffic.begin()
  await traffic.run(10_000)

  try {
    isChanged = true
    if ('path' in change) await traffic.restart(odd)
    else await act(fabric, trial, change)
  } catch (error) {
    if (error instanceof SettingsError || (error as { status?: number }).status === 409)
      return { refusal: (error as Error).message, failed: {}, problems: [] }
    throw error
  }
  await traffic.run(5_000)
  if ((situation === 'returns' || situation === 'clusters') && odd < far - (nodes > 2 ? 1 : 0)) {
    const last = fabric.live.filter((index) => CLUSTERS_OF[situation][index] === 'c3')
    await traffic.restart(...(situation === 'clusters' ? last : [far]))
  }
  await traffic.run(SETTLING_MS)
  const startMs = fabric.nowMs
  await traffic.run(COUNTED_MS + ANSWERING_MS)
  return {
    failed: traffic.failed(startMs, startMs + COUNTED_MS),
    problems: fabric.problems(0),
    ...(!isReported(fabric, odd) && { problemsThere: fabric.problems(odd) }),
  }
}

/** Returns whether node 0 could ask this node for its problems. */
function isReported(fabric: TestFabric, index: number): boolean {
  const { candidates } = fabric.node(0).explain.function(PROBLEMS_FUNCTION)
  return candidates.some(({ id }) => id === fabric.url(index))
}

function settingsOf({ situation, usesFallback, usesLinkState }: Trial, index: number) {
  const clusters = CLUSTERS_OF[situation]
  const own = clusters[index] as string
  const beside = [clusters[clusters.indexOf(own) - 1], clusters[clusters.lastIndexOf(own) + 1]]
  return {
    clusterId: own,
    peers: index === 0 ? [] : [`ws://n${situation === 'clusters' ? index - 1 : 0}:7000`],
    enableDefaultQueue: true,
    mgmtEnabled: true,
    monitoringToken: 'operators-only'.repeat(3),
    fabricRouteFallbackNeighbor: usesFallback,
    fabricLinkStateMode: usesLinkState ? 'only' : 'disabled',
    ...(situation === 'clusters' && {
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: beside.flatMap((id) => (id ? { remoteClusterId: id } : [])),
        allowedForeignClusterIds: [...new Set(clusters)].filter((id) => id !== own),
      },
    }),
  } as SettingsInput
}

function withValue<T>(object: T, [key, ...rest]: readonly string[], value: unknown): T {
  if (key === undefined) return value as T
  const inner = (object as Record<string, unknown> | undefined)?.[key]
  return { ...object, [key]: withValue(inner, rest, value) } as T
}

async function act(fabric: TestFabric, { odd, situation }: Trial, change: OtherAction) {
  const { action, input, subject } = change
  const farCluster = CLUSTERS_OF[situation].at(-1)
  const filled: Record<string, unknown> = {
    [FAR_CLUSTER]: farCluster,
    [NEIGHBOR]: fabric.url(odd === 0 ? 1 : odd - 1),
  }
  const commands = fabric.node(odd).debugManagement()?.commands ?? []
  const command = commands.find(({ path }) => path === `/${subject}/{id}/${action}`)
  if (command === undefined) throw new Error(`there is no action ${subject} ${action}`)
  const body = {
    ...Object.fromEntries(Object.entries(input).map(([k, v]) => [k, filled[String(v)] ?? v])),
    ...(JSON.stringify(command.body).includes('"confirm"') &&
      subject === 'queue' && { confirm: 'mails' }),
    reason: 'maintenance',
    force: true,
  }
  const id = subject === 'node' ? fabric.url(odd) : `${farCluster}/mails`
  const order = { params: { id }, query: {}, body, actor: 'ada', address: '127.0.0.1' }
  await fabric.settle(
    command.run({ ...order, permissions: ['operate', 'administer', 'acknowledge'] }),
  )
}

interface Operation {
  readonly kind: string
  readonly atMs: number
  isDone: boolean
  error: string
}

/** A client at node 0 calls, publishes and sends to the far node once a second. */
class Traffic {
  readonly #fabric: TestFabric
  readonly #situation: Situation
  readonly #only: TrafficKind | undefined
  readonly #far: number
  readonly #operations: Operation[] = []
  #client!: Awaited<ReturnType<TestFabric['client']>>

  constructor(fabric: TestFabric, { only, situation }: Trial) {
    this.#fabric = fabric
    this.#only = only
    this.#situation = situation
    this.#far = fabric.size - 1
  }

  async begin(): Promise<void> {
    const fabric = this.#fabric
    const price = (text: string) =>
      new Promise((done) => fabric.env(this.#far).timers.after(1_200, () => done(text)))
    fabric.register(this.#far, 'shop.price', price, { resources: ['gpu'], version: '2.0.0' })
    if (this.#situation === 'placement') fabric.register(1, 'shop.price', () => '')
    await this.#serve()
    await fabric.advance(5_000)
    this.#client = await fabric.client(0)
  }

  async restart(...indices: readonly number[]): Promise<void> {
    for (const index of indices.toReversed()) await this.#fabric.stop(index)
    for (const index of indices) await this.#fabric.start(index)
    if (indices.includes(this.#far)) await this.#serve()
  }

  async run(ms: number): Promise<void> {
    const client = this.#client
    const wanted =
      this.#situation === 'placement' ? { locs: ['gpu'], versionConstraint: '>=2' } : {}
    for (let left = ms; left > 0; left -= TICK_MS) {
      this.#begin('call', async (id) => {
        await client.callWith(wanted, 'shop.price', PAYLOAD)
        this.#done(id)
      })
      this.#begin('publication', (id) => client.publish('shop.sold', { id, text: PAYLOAD }))
      this.#begin('send', async (id) => {
        await client.send('mails', PAYLOAD)
        this.#done(id)
      })
      await this.#fabric.advance(TICK_MS)
    }
  }

  failed(fromMs: number, toMs: number): Played['failed'] {
    const counted = this.#operations.filter(({ atMs }) => atMs >= fromMs && atMs < toMs)
    const shares = [...Map.groupBy(counted, ({ kind }) => kind)].flatMap(([kind, all]) => {
      const failed = all.filter(({ isDone }) => !isDone)
      const error = failed.findLast((one) => one.error)?.error ?? 'it never arrived'
      return failed.length === 0 ? [] : [[kind, { share: failed.length / all.length, error }]]
    })
    return Object.fromEntries(shares)
  }

  async #serve(): Promise<void> {
    const node = this.#fabric.node(this.#far)
    const arrived = ({ payload }: { payload: unknown }) =>
      this.#done((payload as { id: number }).id)
    // A change may keep the node from serving, which the traffic then shows.
    const served = Promise.allSettled([
      (async () => node.subscribe('shop.sold', arrived))(),
      (async () => {
        await node.declareQueue('mails')
        node.consume('mails', () => {})
      })(),
    ])
    await this.#fabric.settle(served)
  }

  #begin(kind: TrafficKind, work: (id: number) => unknown): void {
    if (this.#only !== undefined && kind !== this.#only) return
    const operation = { kind, atMs: this.#fabric.nowMs, isDone: false, error: '' }
    const id = this.#operations.push(operation) - 1
    const begun = async () => work(id)
    begun().catch((error: Error & { details?: unknown }) => {
      operation.error =
        `${error.message} ${typeof error.details === 'string' ? error.details : ''}`.trim()
    })
  }

  #done(id: number): void {
    ;(this.#operations[id] as Operation).isDone = true
  }
}
