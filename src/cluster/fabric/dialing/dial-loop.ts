/**
 * Keeps this node linked to the fabric. It dials the configured peers at startup, and then checks
 * in rounds which links are missing.
 *
 *     const dialing = new Dialing(deps, options)
 *     await dialing.start()  // the configured peers have been tried
 *     dialing.explain()      // why each candidate is linked, waiting, or skipped
 *     dialing.stop()         // no dial starts or succeeds after this
 *
 * A round does not wait for dials that take longer than the pause until the next round. Those dials
 * continue and count as in progress. A peer that never responds therefore delays neither the other
 * dials nor the status message that every round sends.
 */
import {
  type Cancel,
  comparableNodeUrl,
  type Env,
  mapConcurrently,
  pause,
} from '../../../core/base/index.ts'
import { type Diagnostics, fixed, seconds, word } from '../../../core/telemetry/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { Gossip } from '../gossip/gossip.ts'
import type { Peers } from '../peers/peers.ts'
import { type Candidate, type CandidateFacts, type CandidateSet, Candidates } from './candidates.ts'
import type { Connector } from './connect-attempts.ts'
import {
  ALONE_ROUND_SECONDS,
  BOOTSTRAP_SECONDS_MIN,
  FOUND_DIALS_PER_ROUND,
  FULL_MESH_CANDIDATES_MAX,
  LOST_BACKOFF_SECONDS_MIN,
  LOST_DIALS_PER_ROUND,
  ON_DEMAND_PAUSE_SECONDS,
  ROUNDS_SPARED_MAX,
  SEED_BACKOFF_SECONDS_MAX,
  STARTUP_PARALLELISM,
} from './constants.ts'
import { lostDelaySeconds, urlSpread } from './dial-backoff.ts'
import { byDialPriority, type DialRank, peerSpread } from './dial-order.ts'
import {
  dialBudget,
  dialParallelism,
  joiningPauseSeconds,
  reconcileIntervalSeconds,
} from './dial-pace.ts'
import type { DialContext } from './dial-policy.ts'
import { DialStates } from './dial-state.ts'
import { type DialedPeers, Dialer, type DialOutcome, type DialTarget } from './dialer.ts'
import { createVerdicts, type DialExplanation, type DialReason, type Verdicts } from './explain.ts'
import {
  desiredConnections,
  dialPressure,
  discoveryRatio,
  explorationSlots,
  type Mesh,
  share,
} from './mesh-size.ts'
import { createRoundTimer, type RoundTimer } from './round-timer.ts'

/** The part of `Peers` that dialing uses. */
export interface DialingPeers
  extends DialedPeers,
    Pick<Peers, 'broadcastStatus' | 'linkKinds' | 'resolve'> {
  readonly departures: Pick<Peers['departures'], 'isDeparted'>
  readonly directory: Pick<Peers['directory'], 'nodes' | 'size'>
  readonly sender: Pick<Peers['sender'], 'has'>
}

export interface DialingDeps extends Pick<CandidateFacts, 'federationAllows'> {
  readonly env: Pick<Env, 'clock' | 'timers' | 'log'>
  readonly diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
  readonly connect: Connector
  readonly peers: DialingPeers
  readonly catalog: Pick<Catalog, 'node' | 'nodes' | 'offersFunctions'>
  readonly gossip: Pick<Gossip, 'pendingCatalogUpdates'>
}

export interface DialingOptions {
  readonly nodeId: string
  readonly name: string
  readonly gossipIntervalSeconds: number
  /** The URLs of the configured peers. */
  readonly peers: readonly string[]
  /** The URL of one additional peer, which is dialed after those in `peers`. */
  readonly connect?: string
}

/** The statistics of one round, for diagnostics and the snapshot. */
type Round = { readonly [K in keyof typeof NO_ROUND]: number }

const NO_ROUND = {
  targets: 0,
  connected: 0,
  connected_ratio: 0,
  discovery_ratio: 0,
  pressure: 0,
  desired_connections: 0,
  exploration_slots: 0,
  due: 0,
  not_due: 0,
  selected: 0,
  parallelism: 0,
  budget: 0,
  interval_seconds: 0,
}

/** The state of the candidates' links at the start of a round. */
interface Survey {
  readonly targets: number
  readonly connected: number
  readonly inDirectory: number
  /** The number of candidates that have functions in the catalog. */
  readonly owning: number
  /** The candidates that have no link and may be dialed now. */
  readonly due: readonly Candidate[]
}

/** How many links a round wants, and how many dials it may begin. */
interface Plan {
  readonly discovery: number
  readonly slots: number
  readonly desired: number
  readonly parallelism: number
  readonly budget: number
}

export class Dialing {
  readonly #deps: DialingDeps
  readonly #options: DialingOptions
  readonly #self: string
  /** URLs of the configured peers. */
  readonly #seeds: readonly string[]
  readonly #candidates: Candidates
  readonly #states: DialStates
  readonly #dialer: Dialer
  /** Records why each candidate is linked, waiting or skipped. */
  readonly #verdicts: Verdicts
  readonly #spreads = new Map<string, number>()

  readonly #stopping = new AbortController()
  readonly #roundTimer: RoundTimer
  #hasStarted = false
  /** True while an operator has detached this node. No new dial starts in that state. */
  #isPaused = false
  #isInRounds = false
  /**
   * The end of the bootstrap period, in monotonic milliseconds. Until then, configured peers are
   * dialed with more retries and longer timeouts, because the nodes of a cluster start together.
   */
  #bootstrapEndMs = 0
  #cancelSeeds: Cancel = () => {}

  #roundsTotal = 0
  #mesh: Mesh
  #last: Round
  /** True if the last full round found all links in place and nothing has changed since. */
  #isSettled = false
  #roundsSkipped = 0
  /**
   * The number of dials that rounds have started and that are still in progress, including those of
   * earlier rounds.
   */
  #roundDials = 0
  /**
   * The number of dials in progress to lost and externally found nodes, which do not count towards
   * the size of the fabric.
   */
  #outsideDials = 0
  #loopLineMs = Number.NEGATIVE_INFINITY
  #discoveryLineMs = Number.NEGATIVE_INFINITY

  constructor(deps: DialingDeps, options: DialingOptions) {
    const { env, peers } = deps
    const { connect, gossipIntervalSeconds, nodeId } = options
    this.#deps = deps
    this.#options = options
    this.#self = nodeId
    const given = connect === undefined ? options.peers : [...options.peers, connect]
    const forms = given.map(comparableNodeUrl)
    this.#seeds = given.filter((_, at) => forms.indexOf(forms[at] as string) === at)
    this.#states = new DialStates(env.clock, gossipIntervalSeconds)
    this.#candidates = new Candidates(
      env.clock,
      {
        resolve: (url) => peers.resolve(url),
        nodes: () => peers.directory.nodes(),
        isDeparted: (id) => peers.departures.isDeparted(id),
        federationAllows: (clusterId, id) => deps.federationAllows(clusterId, id),
      },
      {
        nodeId,
        seeds: this.#seeds,
        onLost: (id) =>
          this.#states.hold(id, lostDelaySeconds(LOST_BACKOFF_SECONDS_MIN, urlSpread(id))),
      },
    )
    this.#dialer = new Dialer(
      {
        ...deps,
        states: this.#states,
        onDial: (target, outcome) => this.#noteDial(target, outcome),
      },
      options,
    )
    this.#verdicts = createVerdicts(env.clock)
    this.#roundTimer = createRoundTimer(env)
    const targets = this.#seeds.length
    this.#mesh = { targets: Math.max(1, targets), connectedRatio: 0 }
    const interval_seconds = reconcileIntervalSeconds(targets, 0, gossipIntervalSeconds)
    this.#last = { ...NO_ROUND, targets, interval_seconds }
  }

  /**
   * Dials the configured peers, then starts the rounds. Resolves when those dials finish or after a
   * few seconds, whichever comes first. Never rejects.
   */
  async start(): Promise<void> {
    if (this.#hasStarted || this.#stopping.signal.aborted) return
    this.#hasStarted = true
    for (const url of this.#seeds) {
      const nodeId = this.#deps.peers.resolve(url)
      const candidate: Candidate = { nodeId, dialUrl: url, source: 'seed', clusterId: undefined }
      this.#verdicts.set(candidate, 'awaiting_turn')
    }
    this.#verdicts.endRound()
    const bootstrapSeconds = Math.max(BOOTSTRAP_SECONDS_MIN, this.#options.gossipIntervalSeconds)
    // An unresponsive configured peer may take minutes to fail, so limit how long startup waits for
    // it.
    await this.#waitAtMost(this.#dialSeeds(), bootstrapSeconds)
    this.#bootstrapEndMs = this.#deps.env.clock.monotonic() + 1000 * bootstrapSeconds
    void this.#runRounds()
    this.#redialSeeds()
  }

  /** Stops dialing immediately and permanently. */
  stop(): void {
    this.#stopping.abort()
    this.#cancelSeeds()
    this.#roundTimer.stop()
    this.#dialer.stop()
  }

  /** Prevents new dials until {@link resume} is called. */
  pause(): void {
    this.#isPaused = true
    this.#cancelSeeds()
  }

  /**
   * Resumes dialing the configured peers and all previously linked nodes, discarding the back-off
   * from earlier dials.
   */
  resume(): void {
    this.#isPaused = false
    this.#isSettled = false
    this.#states.retain(() => false)
    this.#redialSeeds()
    this.#advanceNextRound()
  }

  /**
   * Links to a node on demand, because a request needs it. Resolves immediately if the node is
   * already linked. Never rejects.
   */
  dial(nodeId: string, context: DialContext): Promise<DialOutcome> {
    if (this.#stopping.signal.aborted) return Promise.resolve({ kind: 'stopped' })
    const { dialed, accepted } = this.#deps.peers.linkKinds(nodeId)
    if (dialed || accepted) return Promise.resolve({ kind: 'linked', nodeId })
    if (this.#isPaused)
      return Promise.resolve({ kind: 'held_back', error: 'this node is detached' })
    const refused = this.#whyRefused(nodeId)
    if (refused !== undefined) return Promise.resolve(refused)
    const state = this.#states.get(nodeId)
    if (state !== undefined && state.failures > 0 && !this.#dialer.isDialing(nodeId)) {
      const sinceMs = this.#deps.env.clock.monotonic() - state.lastAttemptMs
      if (sinceMs < 1000 * ON_DEMAND_PAUSE_SECONDS)
        return Promise.resolve({ kind: 'held_back', error: state.lastError })
    }
    const dialUrl = this.#candidates.dialUrlOf(nodeId)
    const source = this.#candidates.isSeed(nodeId) ? 'seed' : 'directory'
    return this.#dialer.dial({ nodeId, dialUrl, source }, context, this.#mesh)
  }

  /**
   * Call this when the last link to a node has closed. If the node is a configured peer, it is
   * dialed again soon.
   */
  linkLost(nodeId: string): void {
    this.#isSettled = false
    if (!this.#candidates.isSeed(nodeId)) return
    this.#states.hold(nodeId, SEED_BACKOFF_SECONDS_MAX)
    this.#redialSeeds()
  }

  /**
   * Call this when nodes have been added to the directory. If this node wants more links, its next
   * round is brought forward.
   */
  learned(nodeIds: Iterable<string>): void {
    this.#isSettled = false
    const { connected, desired_connections, targets } = this.#last
    if (targets >= FULL_MESH_CANDIDATES_MAX && connected >= desired_connections) return
    for (const nodeId of nodeIds) {
      if (this.#verdicts.get(nodeId) !== undefined || nodeId === this.#self) continue
      this.#advanceNextRound()
      return
    }
  }

  /**
   * Sets the complete list of URLs found in external registries. New URLs are dialed soon. Removing
   * a URL from the list does not close its link.
   * @param source Each source has a list of its own.
   */
  seek(urls: readonly string[], source = ''): void {
    this.#isSettled = false
    if (this.#candidates.seek(urls, source)) this.#advanceNextRound()
  }

  /**
   * Call this when a node has said goodbye, or was removed as if it had. The node is no longer
   * dialed, and has no dial history if it returns.
   */
  left(nodeId: string): void {
    this.#isSettled = false
    this.#candidates.left(nodeId)
    this.#states.forget(nodeId)
  }

  explain(): DialExplanation[] {
    return this.#verdicts.explain((nodeId) => this.#states.get(nodeId))
  }

  /** URLs of configured peers whose last dial failed. */
  unreached(): readonly string[] {
    return this.explain()
      .filter(({ consecutive_failures, source }) => source === 'seed' && consecutive_failures > 0)
      .map(({ dial_url }) => dial_url)
  }

  snapshot() {
    return {
      ...this.#last,
      rounds_total: this.#roundsTotal,
      /** The number of candidates for each reason why they are not being dialed. */
      reasons: this.#verdicts.counts(),
      states: this.#states.snapshot(),
      dialer: this.#dialer.snapshot(),
      ...this.#candidates.snapshot(),
    }
  }

  // Rounds: each one finds out which links are missing and dials some of those nodes.

  async #runRounds(): Promise<void> {
    if (this.#isInRounds) return
    this.#isInRounds = true
    while (!this.#stopping.signal.aborted) {
      let interval = this.#last.interval_seconds
      try {
        interval = await this.#round()
      } catch (error) {
        this.#isSettled = false
        this.#deps.env.log
          .scope('cluster')
          .error('A round of the dial loop failed; the next round runs as scheduled', error)
      }
      await this.#roundTimer.pause(interval)
    }
  }

  /**
   * Runs one round.
   * @returns The number of seconds until the next round.
   */
  async #round(): Promise<number> {
    if (this.#isPaused) return this.#endRound(this.#last)
    if (this.#isSettled && this.#roundsSkipped < ROUNDS_SPARED_MAX) {
      this.#roundsSkipped++
      return this.#endRound(this.#last)
    }
    this.#roundsSkipped = 0
    this.#isSettled = true
    const set = this.#candidates.compile()
    for (const skip of set.skipped) this.#verdicts.set(skip, skip.reason, skip.detail)
    const survey = this.#survey(set.candidates)
    const { connected, due, targets } = survey
    const plan = this.#plan(survey)
    const { budget, desired, parallelism } = plan
    const free = parallelism - this.#roundDials
    const selected = this.#select(survey, plan, free)
    const outside = this.#selectOutside(set)
    this.#verdicts.endRound()
    const interval = this.#intervalSeconds(set, survey, desired)
    // Many of these nodes may never respond, so the regular candidates do not wait for their dials.
    for (const candidate of outside) void this.#dialOutside(candidate)
    await this.#dialAll(selected, free, interval)
    if (this.#stopping.signal.aborted) return interval
    this.#redialSeeds()
    this.#forgetVanished(set)
    const missing = selected.length + set.lost.length + set.found.length
    this.#isSettled &&= connected >= desired && missing === 0
    if (due.length > selected.length && connected + selected.length < desired)
      this.#advanceNextRound()
    return this.#endRound({
      targets,
      connected,
      connected_ratio: this.#mesh.connectedRatio,
      discovery_ratio: plan.discovery,
      pressure: dialPressure(this.#mesh),
      desired_connections: desired,
      exploration_slots: plan.slots,
      due: due.length,
      not_due: targets - connected - due.length,
      selected: selected.length + outside.length,
      parallelism,
      budget,
      interval_seconds: interval,
    })
  }

  #endRound(round: Round): number {
    this.#deps.peers.broadcastStatus()
    this.#roundsTotal++
    this.#last = round
    this.#reportRound(round)
    return round.interval_seconds
  }

  #survey(candidates: readonly Candidate[]): Survey {
    const anyLink = candidates.length >= FULL_MESH_CANDIDATES_MAX
    const due: Candidate[] = []
    let connected = 0
    let inDirectory = 0
    let owning = 0
    for (const candidate of candidates) {
      const { nodeId } = candidate
      this.#noteInstance(nodeId)
      if (candidate.clusterId !== undefined) inDirectory++
      if (this.#deps.catalog.offersFunctions(nodeId)) owning++
      const link = this.#linkOf(nodeId, anyLink)
      if (link !== undefined) {
        connected++
        this.#states.reached(nodeId)
      }
      const dialing = this.#dialer.isDialing(nodeId) ? 'dialing' : this.#waiting(nodeId)
      const reason = link ?? dialing
      if (reason === undefined) due.push(candidate)
      else this.#verdicts.set(candidate, reason)
    }
    return { targets: candidates.length, connected, inDirectory, owning, due }
  }

  #plan({ connected, due, inDirectory, owning, targets }: Survey): Plan {
    const mesh = { targets: Math.max(1, targets), connectedRatio: share(connected, targets) }
    this.#mesh = mesh
    const discovery = discoveryRatio(mesh.targets, inDirectory, owning)
    const slots = explorationSlots(mesh, discovery)
    let desired = Math.min(targets, desiredConnections(mesh, discovery))
    if (due.length > 0 && connected >= desired && slots > 0)
      desired = Math.min(targets, connected + slots)
    const { cap, dials: parallelism } = dialParallelism(mesh)
    this.#reportParallelism(cap, parallelism)
    const budget = dialBudget(mesh, { parallelism, due: due.length, missing: desired - connected })
    return { discovery, slots, desired, parallelism, budget }
  }

  #select({ connected, due }: Survey, { budget, desired }: Plan, free: number): Candidate[] {
    const selected =
      budget === 0 || free < 1 ? [] : this.#inOrder(due, this.#mesh.connectedRatio).slice(0, budget)
    const chosen = new Set(selected)
    const rest: DialReason = connected >= desired ? 'enough_links' : 'awaiting_turn'
    for (const candidate of due)
      this.#verdicts.set(candidate, chosen.has(candidate) ? 'awaiting_turn' : rest)
    return selected
  }

  /**
   * Selects which lost and externally found nodes to dial. These do not count towards the size of
   * the fabric.
   */
  #selectOutside({ found, lost }: CandidateSet): Candidate[] {
    const due = [
      ...this.#dueOutside(found).slice(0, FOUND_DIALS_PER_ROUND),
      ...this.#dueOutside(lost).slice(0, LOST_DIALS_PER_ROUND),
    ]
    const free = FOUND_DIALS_PER_ROUND + LOST_DIALS_PER_ROUND - this.#outsideDials
    return due.slice(0, Math.max(0, free))
  }

  #dueOutside(outside: readonly Candidate[]): Candidate[] {
    const due: Candidate[] = []
    for (const candidate of outside) {
      const { nodeId, source } = candidate
      this.#noteInstance(nodeId)
      const link = this.#linkOf(nodeId, true)
      if (link !== undefined) {
        this.#states.reached(nodeId)
        this.#verdicts.set(candidate, link)
      } else if (this.#dialer.isDialing(nodeId)) this.#verdicts.set(candidate, 'dialing')
      else {
        const waits = this.#waiting(nodeId)
        if (waits === undefined) due.push(candidate)
        this.#verdicts.set(candidate, source === 'lost' ? 'lost' : (waits ?? 'awaiting_turn'))
      }
    }
    return this.#inOrder(due, 0)
  }

  /**
   * Returns the pause until the next round. When all links are in place, rounds are less frequent,
   * because they only detect links that were lost unnoticed. A node without any links checks more
   * often, to find nodes that start after it.
   */
  #intervalSeconds(
    { found }: CandidateSet,
    { connected, targets }: Survey,
    desired: number,
  ): number {
    const { gossipIntervalSeconds } = this.#options
    const isAlone =
      connected === 0 &&
      found.length > 0 &&
      found.every(({ nodeId }) => this.#linkOf(nodeId, true) === undefined)
    const usual = Math.max(
      reconcileIntervalSeconds(targets, this.#mesh.connectedRatio, gossipIntervalSeconds),
      connected >= desired ? gossipIntervalSeconds : 0,
    )
    return isAlone ? Math.min(usual, ALONE_ROUND_SECONDS) : usual
  }

  #inOrder(due: readonly Candidate[], connectedRatio: number): Candidate[] {
    const compare = byDialPriority(connectedRatio)
    const ranked = due.map((candidate) => ({ candidate, rank: this.#rankOf(candidate) }))
    return ranked.sort((a, b) => compare(a.rank, b.rank)).map(({ candidate }) => candidate)
  }

  #rankOf({ nodeId, source }: Candidate): DialRank {
    const state = this.#states.get(nodeId)
    const spread = this.#spreads.get(nodeId) ?? peerSpread(this.#self, nodeId)
    this.#spreads.set(nodeId, spread)
    return {
      nodeId,
      seed: source === 'seed',
      everReached: (state?.successesTotal ?? 0) > 0,
      failures: state?.failures ?? 0,
      lastAttemptMs: state?.lastAttemptMs ?? Number.NEGATIVE_INFINITY,
      spread,
    }
  }

  /** Brings the next round forward. */
  #advanceNextRound(): void {
    this.#roundTimer.hurry(joiningPauseSeconds(this.#mesh.connectedRatio))
  }

  #forgetVanished({ candidates, found, lost }: CandidateSet): void {
    const ids = new Set([...candidates, ...lost, ...found].map(({ nodeId }) => nodeId))
    this.#states.retain((nodeId) => ids.has(nodeId) || this.#dialer.isDialing(nodeId))
    for (const nodeId of this.#spreads.keys()) if (!ids.has(nodeId)) this.#spreads.delete(nodeId)
  }

  // State of a single candidate

  /**
   * Returns the kind of link that makes a dial unnecessary, or undefined if there is none. In a
   * large fabric any link is enough. In a small one, nodes of the Python implementation expect a
   * link dialed from each side.
   */
  #linkOf(nodeId: string, anyLink: boolean): 'linked' | 'linked_by_peer' | undefined {
    const { peers } = this.#deps
    const { dialed, accepted } = peers.linkKinds(nodeId)
    if (dialed) return 'linked'
    // A peer with the `roles/1` extension serves every role on a link that it dialed, so one link
    // is enough for the pair.
    return accepted && (anyLink || peers.sender.has(nodeId, 'roles/1'))
      ? 'linked_by_peer'
      : undefined
  }

  #waiting(nodeId: string): 'backing_off' | 'refused' | undefined {
    const state = this.#states.get(nodeId)
    if (state === undefined || state.nextAttemptMs <= this.#deps.env.clock.monotonic())
      return undefined
    return state.refusedBy === undefined ? 'backing_off' : 'refused'
  }

  /** Allows a node that refused a link to be dialed again once it runs as a new process. */
  #noteInstance(nodeId: string): void {
    if (this.#states.get(nodeId)?.refusedBy !== undefined)
      this.#states.seenInstance(nodeId, this.#deps.peers.instanceOf(nodeId) ?? '')
  }

  #noteDial({ nodeId }: DialTarget, outcome: DialOutcome | undefined): void {
    this.#isSettled = false
    if (outcome === undefined) this.#verdicts.update(nodeId, 'dialing')
    else if (outcome.kind === 'linked') this.#verdicts.update(nodeId, 'linked')
    else this.#verdicts.update(nodeId, this.#waiting(nodeId) ?? 'awaiting_turn')
  }

  /**
   * Returns the refusal if a request may not trigger a dial of this node, or undefined if it may.
   */
  #whyRefused(nodeId: string): DialOutcome | undefined {
    const { catalog, peers } = this.#deps
    if (peers.resolve(nodeId) === this.#self)
      return { kind: 'refused', reason: 'self', error: `${nodeId} is this node` }
    if (peers.departures.isDeparted(nodeId))
      return { kind: 'refused', reason: 'departed', error: `${nodeId} has said goodbye` }
    // The operator chose the configured peers, so the federation rules for other candidates do not
    // apply to them.
    const cluster = this.#candidates.isSeed(nodeId) ? undefined : catalog.node(nodeId)?.cluster_id
    const decision =
      cluster === undefined ? undefined : this.#deps.federationAllows(cluster, nodeId)
    if (decision?.allowed === false)
      return { kind: 'refused', reason: 'refused_by_federation', error: decision.message }
    return undefined
  }

  // Running the dials of a round

  async #dialOutside(candidate: Candidate): Promise<void> {
    this.#outsideDials++
    await this.#dialer.dial(candidate, 'peer_reconcile', this.#mesh)
    this.#outsideDials--
  }

  /**
   * Dials with limited concurrency. Dials that have not started after `limitSeconds` are left for
   * the next round.
   */
  async #dialAll(
    selected: readonly Candidate[],
    free: number,
    limitSeconds: number,
  ): Promise<void> {
    if (selected.length === 0) return
    let isOver = false
    const dials = mapConcurrently(selected, free, async (candidate) => {
      if (isOver || this.#isPaused || this.#stopping.signal.aborted) return
      this.#roundDials++
      await this.#dialer.dial(candidate, 'peer_reconcile', this.#mesh)
      this.#roundDials--
    })
    await this.#waitAtMost(dials, limitSeconds)
    isOver = true
  }

  /** Waits for a promise, but no longer than `limitSeconds`. */
  async #waitAtMost(promise: Promise<unknown>, limitSeconds: number): Promise<void> {
    const settled = new AbortController()
    const { timers } = this.#deps.env
    await Promise.race([promise, pause(timers, 1000 * limitSeconds, settled.signal)])
    settled.abort()
  }

  // Configured peers

  async #dialSeeds(): Promise<void> {
    await mapConcurrently(this.#seeds, STARTUP_PARALLELISM, async (url) => {
      if (this.#stopping.signal.aborted) return
      const target = this.#seedTarget(url)
      const { nodeId } = target
      const isDeparted = this.#deps.peers.departures.isDeparted(nodeId)
      if (nodeId === this.#self || isDeparted || this.#linkOf(nodeId, false) !== undefined) return
      const context = url === this.#options.connect ? 'startup_connect' : 'startup_seed'
      const { kind } = await this.#dialer.dial(target, context, this.#mesh)
      // One linked peer is enough to discover the other nodes, so start the rounds now.
      if (kind === 'linked') void this.#runRounds()
    })
  }

  /**
   * Dials each unlinked configured peer as soon as its back-off has passed, because the peer may
   * start at any moment and may be the only way into the fabric. Nothing waits for these dials, and
   * no timer runs while all configured peers are linked.
   */
  #redialSeeds(): void {
    this.#cancelSeeds()
    if (this.#stopping.signal.aborted || this.#isPaused) return
    const { env, peers } = this.#deps
    const now = env.clock.monotonic()
    const context = now < this.#bootstrapEndMs ? 'bootstrap_seed' : 'peer_reconcile'
    let soonestMs = Number.POSITIVE_INFINITY
    for (const url of this.#seeds) {
      const target = this.#seedTarget(url)
      const { nodeId } = target
      const isLinked = this.#linkOf(nodeId, false) !== undefined
      if (nodeId === this.#self || isLinked || this.#dialer.isDialing(nodeId)) continue
      const waitMs = peers.departures.isDeparted(nodeId)
        ? 1000 * SEED_BACKOFF_SECONDS_MAX
        : (this.#states.get(nodeId)?.nextAttemptMs ?? now) - now
      if (waitMs > 0) soonestMs = Math.min(soonestMs, waitMs)
      else void this.#dialer.dial(target, context, this.#mesh).then(() => this.#redialSeeds())
    }
    if (soonestMs < Number.POSITIVE_INFINITY)
      this.#cancelSeeds = env.timers.after(soonestMs, () => this.#redialSeeds())
  }

  #seedTarget(url: string): DialTarget {
    return { nodeId: this.#deps.peers.resolve(url), dialUrl: url, source: 'seed' }
  }

  // Diagnostics

  #reportParallelism(cap: number, selected: number): void {
    const { diagnostics } = this.#deps
    if (!diagnostics.enabled('peer_dial_policy')) return
    const { connectedRatio, targets } = this.#mesh
    diagnostics.line(
      'peer_dial_policy',
      `[DIAG_PEER_DIAL_POLICY] node=${word(this.#self)} action=parallelism targets=${targets} connected_ratio=${fixed(connectedRatio, 3)} pressure=${fixed(dialPressure(this.#mesh), 3)} cap=${cap} selected=${selected}`,
    )
  }

  #reportRound(it: Round): void {
    const { diagnostics, env, gossip } = this.#deps
    const now = env.clock.monotonic()
    const head = `node=${word(this.#self)} name=${word(this.#options.name)}`
    const ratios = `connected_ratio=${fixed(it.connected_ratio, 2)} discovery_ratio=${fixed(it.discovery_ratio, 2)}`
    const interval = `interval=${seconds(it.interval_seconds, 3)}`
    if (diagnostics.enabled('peer_dial') && (it.selected > 0 || now - this.#loopLineMs >= 1000)) {
      this.#loopLineMs = now
      diagnostics.line(
        'peer_dial',
        `[DIAG_PEER_DIAL] ${head} loop targets=${it.targets} ${ratios} pressure=${fixed(it.pressure, 2)} desired_connected=${it.desired_connections} exploration_slots=${it.exploration_slots} connected=${it.connected} due=${it.due} selected=${it.selected} parallelism=${it.parallelism} budget=${it.budget} not_due=${it.not_due} ${interval}`,
      )
    }
    if (diagnostics.enabled('discovery_loop') && now - this.#discoveryLineMs >= 1000) {
      this.#discoveryLineMs = now
      diagnostics.line(
        'discovery_loop',
        `[DIAG_DISCOVERY_LOOP] ${head} targets=${it.targets} connected=${it.connected} desired=${it.desired_connections} due=${it.due} selected=${it.selected} not_due=${it.not_due} ${ratios} ${this.#discovered()} pending_catalog_updates=${gossip.pendingCatalogUpdates} ${interval}`,
      )
    }
  }

  /**
   * Formats three counts of other nodes for a diagnostic line: those with functions in the catalog,
   * those with a descriptor in the catalog, and those in the directory.
   */
  #discovered(): string {
    const { catalog, peers } = this.#deps
    const others = catalog.nodes().filter(({ node_id }) => node_id !== this.#self)
    const owners = others.filter(({ node_id }) => catalog.offersFunctions(node_id))
    const listed = Math.max(0, peers.directory.size - 1)
    return `function_catalog_discovered=${owners.length} node_catalog_discovered=${others.length} peer_directory_discovered=${listed}`
  }
}
