/**
 * The explorer injects random faults into a fabric and checks that its invariants hold.
 *
 * A run has three phases. In the *storm* phase, clients call, publish and subscribe while nodes
 * crash, leave, return and hang, and the network is cut and repaired. These actions follow a plan
 * generated from the seed, and the invariants are checked throughout. In the *calm* phase, all cuts
 * are repaired and the nodes must converge. In the *proof* phase, everything must work. The same
 * seed and plan reproduce the same run, with a byte-identical log.
 */
import type { SettingsInput } from '../../node/app/index.ts'
import { CommandError, inflict, nodesNamed, durationMs as parseDuration } from './commands.ts'
import type { Fabric, FabricDeps } from './fabric-api.ts'
import { Invariants } from './invariants.ts'
import { type Failing, minimise } from './minimise.ts'
import { type Action, drawPlan } from './plan.ts'
import { createFabric, simUrl } from './sim-fabric.ts'
import { Workload, type WorkloadCounters } from './workload.ts'
import type { Fault } from './world.ts'

/** How often the invariants are checked, in virtual milliseconds. */
const CHECK_MS = 500
/**
 * The time allowed for the nodes to converge after the storm. It is long because a node that
 * vanished silently stays in the catalogs until its lease expires.
 */
const CONVERGENCE_TIMEOUT_MS = 150_000
/** The extra time allowed after convergence for false suspicions to be refuted. */
const REFUTATION_MS = 2_000
const STORM_MS = 30_000
const PAUSE_MS = 300
/** The maximum number of runs used to minimise a failing plan. */
const MINIMISE_RUNS_MAX = 80
/**
 * Fabrics with more nodes than this gossip at half the rate, which is still five times the default
 * rate.
 */
const LARGE = 50
/**
 * The number of seed nodes that all other nodes have as configured peers. There are several, so
 * that the fabric does not depend on a single node.
 */
const SEEDS = 3

export interface RunOptions {
  readonly seed: number | string
  readonly nodes: number
  /**
   * The number of clusters. Nodes are assigned to them round-robin, and bridges connect the
   * clusters in a ring. Defaults to 1.
   */
  readonly clusters?: number
  /** The actions to execute. By default, a plan is generated from the seed. */
  readonly plan?: readonly Action[]
  /** The length of the storm phase in milliseconds. Defaults to 30 000. */
  readonly stormMs?: number
  readonly settings?: SettingsInput
  readonly log?: (line: string) => void
}

export interface RunResult {
  readonly seed: number | string
  readonly nodes: number
  readonly plan: readonly Action[]
  /** The first invariant violation, if there was one. */
  readonly violation: Fault | undefined
  /** How long the nodes took to converge after the storm, in milliseconds. */
  readonly agreedAfterMs: number | undefined
  readonly virtualMs: number
  readonly counters: Readonly<WorkloadCounters>
}

/** Performs one run of the explorer. */
export async function explore(deps: FabricDeps, options: RunOptions): Promise<RunResult> {
  const { clusters = 1, log, nodes, seed } = options
  const fabric = await createFabric(deps, {
    nodes,
    seed,
    start: false,
    throwOnFault: false,
    settings: (index) => ({
      gossipInterval: nodes > LARGE ? 1 : 0.5,
      fabricCatalogTtlSeconds: 30,
      ...membershipOf(index, clusters, nodes),
      ...options.settings,
    }),
    ...(log && { log }),
  })
  const run = new Exploration(fabric, options)
  const onRejection = (error: unknown) =>
    fabric.fault(
      'unhandled_rejection',
      'somebody',
      error instanceof Error ? error.message : String(error),
    )
  process.on('unhandledRejection', onRejection)
  try {
    await run.storm()
    await run.calm()
    await run.proof()
    return run.result()
  } finally {
    process.off('unhandledRejection', onRejection)
    fabric.close()
  }
}

/**
 * Returns the settings for a node's cluster and configured peers. The peers are seed nodes of its
 * own cluster and of the neighbouring clusters in the ring.
 */
function membershipOf(index: number, clusters: number, nodes: number): SettingsInput {
  const cluster = index % clusters
  const beside = new Set([(cluster + 1) % clusters, (cluster + clusters - 1) % clusters])
  const seeds = Array.from({ length: Math.min(SEEDS * clusters, nodes) }, (_, i) => i)
  const peers = seeds
    .filter((i) => i !== index && (i % clusters === cluster || beside.has(i % clusters)))
    .map(simUrl)
  if (clusters === 1) return { peers }
  const others = Array.from({ length: clusters }, (_, i) => i).filter((other) => other !== cluster)
  return {
    peers,
    clusterId: `c${cluster}`,
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: others
        .filter((other) => beside.has(other))
        .map((other) => ({ remoteClusterId: `c${other}` })),
      allowedForeignClusterIds: others.map((other) => `c${other}`),
    },
  }
}

/** Reduces a failing plan to the part that still causes the same kind of violation. */
export function minimiseRun(
  deps: FabricDeps,
  options: RunOptions,
  failed: RunResult,
): Promise<Failing & { readonly runs: number }> {
  const kind = failed.violation?.kind
  const { log: _, ...quiet } = options
  return minimise(
    { plan: failed.plan, nodes: failed.nodes },
    async (candidate) => (await explore(deps, { ...quiet, ...candidate })).violation?.kind === kind,
    MINIMISE_RUNS_MAX,
  )
}

class Exploration {
  readonly #fabric: Fabric
  readonly #options: RunOptions
  readonly #plan: readonly Action[]
  readonly #workload: Workload
  readonly #invariants: Invariants
  #agreedAfterMs: number | undefined
  #lastStallEndsMs = 0

  constructor(fabric: Fabric, options: RunOptions) {
    this.#fabric = fabric
    this.#options = options
    this.#workload = new Workload(fabric)
    this.#invariants = new Invariants(fabric)
    const { nodes, stormMs = STORM_MS } = options
    this.#plan =
      options.plan ??
      drawPlan(fabric.random('plan'), {
        nodes,
        clusters: options.clusters,
        durationMs: stormMs,
        pauseMs: PAUSE_MS,
      })
  }

  get #over(): boolean {
    return this.#fabric.faults.length > 0
  }

  async storm(): Promise<void> {
    const { nodes } = this.#options
    for (let index = 0; index < nodes; index++) {
      this.#workload.offer(index, `own.n${index}`)
      // Register `shared` on only some of the nodes, because a node never forwards a call to a
      // function that it has itself.
      if (index % 2 === 0) this.#workload.offer(index, 'shared')
      this.#begin(this.#fabric.starting(index), index)
    }
    const startMs = this.#fabric.nowMs
    for (const { atMs, words } of this.#plan) {
      await this.#advanceTo(startMs + atMs)
      if (this.#over) return
      this.#act(words)
    }
    await this.#advanceTo(startMs + (this.#options.stormMs ?? STORM_MS))
  }

  /** Repairs everything and waits until the nodes have converged. */
  async calm(): Promise<void> {
    if (this.#over) return
    const fabric = this.#fabric
    fabric.heal()
    this.#invariants.calmed()
    if (fabric.state(0) === 'down') this.#start(0)
    await this.#advanceTo(this.#lastStallEndsMs)
    const fromMs = fabric.nowMs
    const agreed = await this.#waitUntil(
      () => this.#settled() && fabric.converged(),
      CONVERGENCE_TIMEOUT_MS,
    )
    if (this.#over) return
    if (agreed) {
      this.#agreedAfterMs = fabric.nowMs - fromMs
      // A node that has just restarted may still be under a suspicion that was raised against its
      // previous process.
      await this.#advanceTo(fabric.nowMs + REFUTATION_MS)
    } else
      fabric.fault(
        'not_converged',
        'fabric',
        fabric.disagreements().slice(0, 5).join('; ') || 'a node is still starting or stopping',
      )
  }

  async proof(): Promise<void> {
    if (this.#over) return
    await this.#waitUntil(() => this.#workload.open === 0, CONVERGENCE_TIMEOUT_MS)
    if (!this.#over) await this.#workload.proveHealthy(this.#fabric.random('proof'))
  }

  result(): RunResult {
    const { nodes, seed } = this.#options
    return {
      seed,
      nodes,
      plan: this.#plan,
      violation: this.#fabric.faults[0],
      agreedAfterMs: this.#agreedAfterMs,
      virtualMs: this.#fabric.nowMs,
      counters: this.#workload.counters,
    }
  }

  #settled(): boolean {
    for (let index = 0; index < this.#fabric.size; index++)
      if (this.#fabric.state(index) === 'changing') return false
    return true
  }

  async #advanceTo(atMs: number): Promise<void> {
    const fabric = this.#fabric
    while (fabric.nowMs < atMs && !this.#over) {
      await fabric.advance(Math.min(CHECK_MS, atMs - fabric.nowMs))
      this.#check()
    }
  }

  async #waitUntil(condition: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.#fabric.nowMs + limitMs
    while (!condition()) {
      if (this.#over || this.#fabric.nowMs >= endMs) return false
      await this.#advanceTo(this.#fabric.nowMs + CHECK_MS)
    }
    return true
  }

  #check(): void {
    this.#invariants.check()
    this.#workload.check()
  }

  /**
   * Executes one action of the plan, or skips it if it does not apply. A minimised plan may name
   * nodes that do not exist, or start a node that is already running.
   */
  #act(words: readonly string[]): void {
    const fabric = this.#fabric
    const [verb, ...rest] = words
    const named = nodesNamed(rest)
    if (named.some((index) => index >= fabric.size)) return
    const index = named[0] ?? 0
    switch (verb) {
      case 'call':
        return this.#workload.call(index, rest[1] ?? '')
      case 'subscribe':
        return this.#workload.subscribe(index, rest[1] ?? '')
      case 'publish':
        return this.#workload.publish(index, rest[1] ?? '')
      case 'register':
        return this.#workload.offer(index, rest[1] ?? '')
      case 'unregister':
        return this.#workload.withdraw(index, rest[1] ?? '')
      case 'start':
        if (fabric.state(index) === 'down') this.#start(index)
        return
      case 'stop':
        if (fabric.state(index) !== 'up') return
        this.#invariants.departed(index, 'stopped')
        return this.#begin(fabric.stopping(index), index)
      case 'crash':
        if (fabric.state(index) === 'down') return
        this.#invariants.departed(index, rest[1] === 'silent' ? 'silent' : 'crashed')
        break
      case 'partition':
      case 'cut':
        this.#invariants.disturbed()
        break
      case 'heal':
        this.#invariants.calmed()
        break
      case 'stall':
        if (fabric.state(index) === 'down') return
        this.#lastStallEndsMs = Math.max(
          this.#lastStallEndsMs,
          fabric.nowMs + parseDuration(rest[1]),
        )
        this.#invariants.disturbed(parseDuration(rest[1]))
        break
    }
    if (inflict(fabric, words) === undefined)
      throw new CommandError(`the explorer cannot '${words.join(' ')}'`)
  }

  #start(index: number): void {
    this.#invariants.returned(index)
    this.#begin(this.#fabric.starting(index), index)
  }

  /**
   * Lets a start or stop proceed in the background while the run continues, and reports a fault if
   * it fails.
   */
  #begin(change: Promise<void>, index: number): void {
    change.catch((error: Error) => this.#fabric.fault('change_failed', `n${index}`, error.message))
  }
}
