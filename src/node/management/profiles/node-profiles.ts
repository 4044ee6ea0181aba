/**
 * Takes profiles of this node, and asks the other nodes of its cluster for theirs. Both sides keep
 * a profile, because a node that leaks memory may soon be gone. Profiles name files, so they never
 * leave the cluster.
 */
import { BoundedQueue, callerLabel, TokenBucket } from '../../../core/base/index.ts'
import { heapUsedBytes } from '../../../core/platform/heap-used.ts'
import { isStarving, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  errorLine,
  PROFILE_SECONDS,
  PROFILE_SECONDS_MAX,
  type Profile,
  type ProfileKind,
} from '../../../core/wire/index.ts'
import { type ProfileViews, RequestRefusal } from '../../../observe/http-api/index.ts'
import { type Asking, createAsking, type OwnAsking, type RunningFabric } from '../../host/index.ts'
import type { NodeRecords } from '../answers/node-records.ts'
import { resolveNode } from '../nodes/find-node.ts'
import { sampleProcess } from './evidence.ts'

export interface Sample {
  readonly profile: Profile
  /** The seconds of own time that each `KIND:NAME` took in one second of the latest interval. */
  readonly loads: Readonly<Record<string, number>>
}

type Outcome = Sample | { readonly refusal: string }

interface Question {
  readonly kind: ProfileKind
  /** Only an operator gives a length. Without it, the sample is for a finding. */
  readonly seconds?: number
}

type ProfileAnswers = NodeProfiles['answers']

const KEPT_MAX = 20
/** Findings that ask within this time of each other get the same sample. */
const SHARED_MS = 45_000
const AUTOMATIC_RATE = { ratePerSecond: 1 / 600, burst: 3 }
/** Starting the CPU profiler blocks the process for about 2 ms for each MB of small objects. */
const AUTOMATIC_HEAP_BYTES_MAX = 500 * 2 ** 20
/** A process that gets little of a processor would be paused by that start for many seconds. */
const STARVING = { refusal: 'the node is starved of CPU time' }
/** A prime number keeps the samples out of step with the application's timers. */
const SAMPLE_EVERY_US = 4_999
/** A node that needs a profile is often slow to answer. */
const PATIENCE_MS = (PROFILE_SECONDS_MAX + 15) * 1000

export class NodeProfiles implements ProfileViews {
  readonly #running: RunningFabric
  readonly #records: NodeRecords
  readonly #clusterId: string
  readonly #asking: Asking<ProfileAnswers>
  readonly #patient: OwnAsking<ProfileAnswers>
  readonly #automatic: TokenBucket
  /** These are kept apart, so that operators do not push out the profiles that problems name. */
  readonly #requested = new BoundedQueue<Profile>(KEPT_MAX)
  readonly #ofFindings = new BoundedQueue<Profile>(KEPT_MAX)
  readonly #shared = new Map<ProfileKind, { untilMs: number; outcome: Promise<Outcome> }>()
  readonly #stopped = new AbortController()

  readonly answers = {
    takeProfile: (question: Question, askingCluster?: string): Promise<Outcome> | undefined =>
      askingCluster === this.#clusterId ? this.#answer(question) : undefined,
    keptProfile: (id: string, askingCluster?: string): Profile | undefined =>
      askingCluster === this.#clusterId ? this.#keptAs(id) : undefined,
  }

  constructor(running: RunningFabric, records: NodeRecords) {
    const { fabric, host, remote } = running
    const { clusterId } = host.settings
    const queries = { ...host.env, clusterId, catalog: fabric.catalog, callNode: remote.callNode }
    this.#running = running
    this.#records = records
    this.#clusterId = clusterId
    this.#asking = createAsking(queries)
    this.#patient = createAsking({ ...queries, patienceMs: PATIENCE_MS })
    this.#automatic = new TokenBucket(host.env.clock, AUTOMATIC_RATE)
  }

  async take(node: string | undefined, kind: ProfileKind, seconds: number): Promise<Profile> {
    const id = node === undefined ? this.#running.nodeId : resolveNode(this.#records.table, node)
    if (id === undefined)
      throw new RequestRefusal(
        404,
        `there is no node ${JSON.stringify(node)}. mpreg top lists the nodes`,
      )
    const outcome = await this.#ask(id, { kind, seconds })
    if ('refusal' in outcome) throw new RequestRefusal(409, outcome.refusal)
    return outcome.profile
  }

  async find(id: string): Promise<Profile | undefined> {
    const others = this.#records.table
      .rows()
      .filter(
        ({ cluster_id, status }) => cluster_id === this.#clusterId && status !== 'unavailable',
      )
      .map(({ node_id }) => node_id)
      .filter((nodeId) => nodeId !== this.#running.nodeId)
    return this.#keptAs(id) ?? (await this.#asking.askAll(others, 'keptProfile', id))[0]?.answer
  }

  /** Returns a sample for a finding, or undefined if the node gives none now. */
  async sample(nodeId: string, kind: ProfileKind): Promise<Sample | undefined> {
    if (this.#running.host.machine !== undefined) return undefined
    const outcome = await this.#ask(nodeId, { kind })
    return 'refusal' in outcome ? undefined : outcome
  }

  stop(): void {
    this.#stopped.abort()
  }

  async #ask(nodeId: string, question: Question): Promise<Outcome> {
    if (nodeId === this.#running.nodeId) return this.#answer(question)
    const outcome = await this.#patient.ask(nodeId, 'takeProfile', question)
    // The next request must get a new profile, however soon it follows.
    this.#patient.forget()
    if (outcome === undefined)
      return {
        refusal: `${nodeId} gave no profile. It may be down, or belong to another cluster`,
      }
    if ('profile' in outcome) this.#keep(outcome.profile, question)
    return outcome
  }

  async #answer({ kind, seconds }: Question): Promise<Outcome> {
    const { env, machine, settings } = this.#running.host
    if (!settings.profiling || machine !== undefined)
      return { refusal: `the setting profiling is off on ${this.#records.details.name}` }
    if (seconds !== undefined) return this.#measure({ kind, seconds })
    const nowMs = env.clock.monotonic()
    const shared = this.#shared.get(kind)
    if (shared !== undefined && nowMs < shared.untilMs) return shared.outcome
    if (this.#isStarving()) return STARVING
    if (kind === 'cpu' && heapUsedBytes() > AUTOMATIC_HEAP_BYTES_MAX)
      return { refusal: 'the heap is too large' }
    if (!this.#automatic.tryTake()) return { refusal: 'the node has taken enough profiles for now' }
    // A leak often slows the process too, and the second kind must wait for the first.
    const earlier = Promise.all([...this.#shared.values()].map((one) => one.outcome))
    const outcome = earlier.then(() => (this.#isStarving() ? STARVING : this.#measure({ kind })))
    this.#shared.set(kind, { untilMs: nowMs + SHARED_MS, outcome })
    return outcome
  }

  #isStarving(): boolean {
    return isStarving(this.#running.stalls.stalls(), this.#running.host.env.clock.wall())
  }

  async #measure(question: Question): Promise<Outcome> {
    const { kind } = question
    const seconds = Math.min(question.seconds ?? PROFILE_SECONDS, PROFILE_SECONDS_MAX)
    const { clock, log, random } = this.#running.host.env
    const about = { id: random.ulid(), kind, node: this.#records.details.name, at: clock.wall() }
    try {
      const { summarize } = await import('./call-tree.ts')
      const options = { kind, seconds, everyUs: SAMPLE_EVERY_US, signal: this.#stopped.signal }
      const raw = await sampleProcess(log.scope('server'), options)
      // A blocked event loop ends the profile late.
      const took = 'head' in raw ? seconds : Math.round((raw.endTime - raw.startTime) / 1e5) / 10
      const profile = { ...about, seconds: took, ...(await summarize(raw)) }
      this.#keep(profile, question)
      return { profile, loads: this.#loads() }
    } catch (error) {
      return { refusal: errorLine(error) }
    }
  }

  #loads(): Sample['loads'] {
    const loads: Record<string, number> = {}
    for (const { cell, kind, labels, name } of this.#records.history.latest?.rows ?? []) {
      const load = ((cell.own ?? cell.total)?.sum_ms ?? 0) / 1000 / WORK_INTERVAL_SECONDS
      const work = callerLabel({ kind, name, labels })
      if (load > 0) loads[work] = load + (loads[work] ?? 0)
    }
    return loads
  }

  #keep(profile: Profile, { seconds }: Question): void {
    const kept = seconds === undefined ? this.#ofFindings : this.#requested
    if (this.#keptAs(profile.id) === undefined) kept.push(profile)
  }

  #keptAs(id: string): Profile | undefined {
    return [...this.#requested, ...this.#ofFindings].find((profile) => profile.id === id)
  }
}
