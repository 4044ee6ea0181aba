/**
 * Sends a message to the queues of several clusters, either unconditionally or only if enough of
 * them agree.
 *
 * The clusters vote by weight (see ballot.ts). Every cluster that votes yes gets the message, even
 * if its vote arrives after the decision. A message can depend on other messages, and then waits
 * until they have arrived.
 */
import { type Cancel, copiedText, type LogScope } from '../../../../core/base/index.ts'
import type { StateStorage } from '../../../../core/storage/index.ts'
import {
  compareCodePoints,
  encodeJson,
  errorLine,
  type FabricMessage,
  type FabricScan,
  RawJson,
} from '../../../../core/wire/index.ts'
import type {
  ClusterSendFailure,
  ClusterSendResult,
  QueueConsensusVote,
} from '../../../wire/index.ts'
import type { QueueFederation } from '../federation.ts'
import { idMadeBy } from '../maker.ts'
import type { QueueContext } from '../queue-directory.ts'
import { type BallotVerdict, verdictOf } from './ballot.ts'
import {
  type CheckedClusterSend,
  type ClusterSendInit,
  checkClusterSend,
} from './cluster-send-options.ts'
import { ClusterVotes, type VoteDecider } from './cluster-votes.ts'
import { NO_DISPATCHES } from './constants.ts'
import {
  type DispatchFailure,
  type DispatchRecord,
  resultOf,
  type Target,
  tallyText,
} from './dispatch.ts'
import { digestOf, VoteExchange } from './vote-exchange.ts'
import { VoteHistory } from './vote-history.ts'

export interface ClusterSendsDeps extends QueueContext {
  readonly federation: Pick<QueueFederation, 'directory' | 'send'>
  /** Returns the store for votes, or undefined if they are kept only in memory. */
  voteKeys(): Pick<StateStorage['keys'], 'list' | 'put'> | undefined
}

export type DispatchOutcome = 'delivered' | ClusterSendFailure

export type ClusterSendsSnapshot = ReturnType<ClusterSends['snapshot']>

/** The maximum number of concurrent dispatches. */
const DISPATCHES_MAX = 1_000
/** The maximum number of decided dispatches that are kept for clusters that vote late. */
const LINGERING_MAX = 100
const RECORDS_MAX = 1_000
const UNTRUSTED_MAX = 1_000
/** The number of faulty clusters that a vote tolerates. */
const FAULTS_MAX = 1
/** The delay before a cluster that has not answered is asked again. It doubles each time. */
const ASK_AGAIN_MS = 1_000
const REASON_CHARACTERS_MAX = 200

type End = 'timeout' | 'stopping'

class Dispatch {
  readonly record: DispatchRecord
  readonly plan: CheckedClusterSend
  readonly payload: RawJson
  readonly verdict = Promise.withResolvers<BallotVerdict>()
  readonly arrived = Promise.withResolvers<'arrived'>()
  readonly end = Promise.withResolvers<End>()
  readonly result = Promise.withResolvers<ClusterSendResult>()
  /** The payload's digest, which is sent to the voters. It is null if there is no vote. */
  readonly digest: string | null
  /** The number of deliveries that await a reply. */
  pending = 0
  hasEnded = false
  cancelEnd: Cancel | undefined
  cancelAsking: Cancel | undefined

  constructor(record: DispatchRecord, plan: CheckedClusterSend, payload: RawJson) {
    this.record = record
    this.plan = plan
    this.payload = payload
    this.digest = record.rules === undefined ? null : digestOf(payload)
  }
}

const STOPPING: DispatchFailure = { code: 'stopping', text: 'the node is stopping' }

export class ClusterSends {
  readonly #deps: ClusterSendsDeps
  readonly #log: LogScope
  readonly #votes: ClusterVotes
  readonly #exchange: VoteExchange
  /** The dispatches whose senders are still waiting for a result, by message id. */
  readonly #running = new Map<string, Dispatch>()
  /** Decided dispatches that are kept for clusters that vote late. */
  readonly #lingering = new Set<Dispatch>()
  /** The dispatches that still accept votes, by consensus id. */
  readonly #rounds = new Map<string, Dispatch>()
  /** The records of the latest dispatches, by message id. */
  readonly #records = new Map<string, DispatchRecord>()
  /** Clusters that have contradicted themselves. */
  readonly #untrusted = new Set<string>()
  readonly #dispatches: Record<DispatchOutcome, number> = { ...NO_DISPATCHES }
  /** The number of finished votes. `#decidedMs` is their total duration. */
  #decisions = 0
  #decidedMs = 0

  constructor(deps: ClusterSendsDeps) {
    const { env, fabric, federation } = deps
    this.#deps = deps
    this.#log = env.log.scope('fabric.queue')
    this.#votes = new ClusterVotes(
      () => deps.queues,
      fabric,
      new VoteHistory(env, () => deps.voteKeys()),
    )
    this.#exchange = new VoteExchange(deps, this.#log, federation.directory, this.#votes, (vote) =>
      this.#voted(vote),
    )
  }

  /**
   * Sends a message to several clusters. Resolves when every cluster that it was sent to has
   * replied, when it is certain that too few agree, or on timeout.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {EncodingError} If the payload cannot be encoded.
   */
  send(queue: string, payload: unknown, init: ClusterSendInit = {}): Promise<ClusterSendResult> {
    const { random, timers } = this.#deps.env
    const plan = checkClusterSend(queue, init)
    const json = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
    const id = plan.messageId ?? random.ulid()
    // A sender that lost its connection may repeat a send that is still running.
    const before = this.#running.get(id)
    if (before !== undefined) return before.result.promise
    const dispatch = new Dispatch(this.#recordOf(queue, id, plan), plan, json)
    if (this.#running.size >= DISPATCHES_MAX) {
      const text = `${DISPATCHES_MAX} messages for several clusters are already in progress; send more slowly`
      this.#conclude(dispatch, { code: 'too_many_dispatches', text })
      return dispatch.result.promise
    }
    this.#running.set(id, dispatch)
    dispatch.cancelEnd = timers.after(plan.timeoutSeconds * 1000, () =>
      this.#end(dispatch, 'timeout'),
    )
    void this.#run(dispatch).then((failure) => this.#conclude(dispatch, failure))
    return dispatch.result.promise
  }

  /**
   * Trusts a cluster that has contradicted itself again, so that its votes count.
   * @returns False if the cluster was not distrusted.
   */
  trust(clusterId: string): boolean {
    return this.#untrusted.delete(clusterId)
  }

  /**
   * Adds an application callback that must also approve before this node votes yes.
   * @returns A function that removes the callback.
   */
  decideWith(decide: VoteDecider): () => void {
    return this.#votes.decideWith(decide)
  }

  /** Returns the record of a dispatch. Only the latest 1,000 are kept. */
  record(id: string): DispatchRecord | undefined {
    return this.#records.get(id)
  }

  /** Returns the record of the latest dispatch for a queue. */
  latest(queue: string): DispatchRecord | undefined {
    return [...this.#records.values()].findLast((record) => record.queue === queue)
  }

  receive(from: string, message: FabricMessage, scan: FabricScan | undefined): void {
    this.#exchange.receive(from, message, scan)
  }

  snapshot() {
    return {
      ...this.#votes.counts,
      votes_ignored: this.#exchange.ignored,
      /** The number of finished dispatches, by outcome. */
      dispatches: { ...this.#dispatches },
      dispatches_pending: this.#running.size,
      /** The average time until a vote was decided, or 0 if there has been no vote. */
      average_consensus_time_ms: this.#decidedMs / Math.max(1, this.#decisions),
      untrusted_clusters: this.#untrusted.size,
    }
  }

  close(): void {
    for (const dispatch of [...this.#running.values(), ...this.#lingering])
      this.#end(dispatch, 'stopping')
  }

  // --- running a dispatch ---

  #recordOf(
    queue: string,
    id: string,
    { clusters, quorum, weightOf }: CheckedClusterSend,
  ): DispatchRecord {
    const { env, fabric } = this.#deps
    const targets = (clusters ?? this.#clustersWith(queue)).map(
      (cluster): Target => ({
        cluster_id: cluster,
        weight: this.#untrusted.has(cluster) ? 0 : weightOf(cluster),
        vote: null,
        node: undefined,
        delivered: null,
        problem: null,
        proof: undefined,
      }),
    )
    const record: DispatchRecord = {
      id,
      queue,
      consensusId: quorum === undefined ? null : idMadeBy(fabric.nodeId, env.random.ulid()),
      rules: quorum === undefined ? undefined : { quorum, faultsMax: FAULTS_MAX },
      targets: new Map(targets.map((target) => [target.cluster_id, target])),
      startedAt: env.clock.wall(),
      state: 'waits',
      failure: undefined,
    }
    this.#records.delete(id)
    this.#records.set(id, record)
    if (this.#records.size > RECORDS_MAX)
      this.#records.delete(this.#records.keys().next().value as string)
    return record
  }

  #clustersWith(queue: string): string[] {
    const { clusterId, federation, queues } = this.#deps
    const clusters = new Set(
      federation.directory.announced(queue).map(({ cluster_id }) => cluster_id),
    )
    if (queues?.get(queue) !== undefined) clusters.add(clusterId)
    return [...clusters].sort(compareCodePoints)
  }

  async #run(dispatch: Dispatch): Promise<DispatchFailure | undefined> {
    const { plan, record } = dispatch
    const { rules } = record
    const noTarget = this.#excludeForbidden(record)
    if (noTarget !== undefined) return noTarget
    if (plan.after.length > 0) {
      const failure = await this.#predecessors(dispatch)
      if (failure !== undefined) return failure
    }
    return (rules && (await this.#decide(dispatch))) ?? this.#deliver(dispatch)
  }

  /**
   * Excludes the clusters to which this node may not send.
   * @returns A failure if no target cluster remains.
   */
  #excludeForbidden({ queue, rules, targets }: DispatchRecord): DispatchFailure | undefined {
    const { clusterId, fabric } = this.#deps
    const forbidden = [...targets.values()].filter(
      ({ cluster_id }) => cluster_id !== clusterId && !fabric.allowsCluster(cluster_id),
    )
    for (const target of forbidden) {
      target.problem = 'nothing is sent to this cluster from here'
      if (rules === undefined) target.delivered = false
      else target.vote = 'no'
    }
    if (forbidden.length < targets.size) return undefined
    const why =
      targets.size === 0
        ? `no cluster that this node knows has queue ${queue}`
        : `nothing is sent from here to ${[...targets.keys()].join(', ')}`
    return {
      code: 'no_target_clusters',
      text: `${why}; mpreg queue list shows which clusters have it`,
    }
  }

  #conclude(dispatch: Dispatch, failure: DispatchFailure | undefined): void {
    const { record } = dispatch
    record.failure = failure
    record.state = 'over'
    this.#running.delete(record.id)
    this.#dispatches[failure?.code ?? 'delivered']++
    const isOpen =
      !dispatch.hasEnded && [...record.targets.values()].some(({ vote }) => vote === null)
    const wasDecided = failure === undefined || failure.code === 'delivery_failed'
    // Keep the dispatch, because a cluster that votes yes late gets the message too.
    if (record.rules !== undefined && wasDecided && isOpen) this.#lingering.add(dispatch)
    else this.#forget(dispatch)
    if (this.#lingering.size > LINGERING_MAX)
      this.#forget(this.#lingering.values().next().value as Dispatch)
    if (failure !== undefined)
      this.#log.warn(
        `message not delivered queue=${record.queue} id=${record.id} code=${failure.code}: ${failure.text}`,
      )
    dispatch.result.resolve(resultOf(record, this.#deps.env.clock.wall()))
  }

  #forget(dispatch: Dispatch): void {
    dispatch.cancelEnd?.()
    dispatch.cancelAsking?.()
    this.#lingering.delete(dispatch)
    this.#rounds.delete(dispatch.record.consensusId ?? '')
  }

  #end(dispatch: Dispatch, why: End): void {
    dispatch.hasEnded = true
    dispatch.end.resolve(why)
    if (dispatch.record.state === 'over') this.#forget(dispatch)
  }

  /** Waits for the messages that this one depends on. */
  async #predecessors({ end, plan }: Dispatch): Promise<DispatchFailure | undefined> {
    for (const id of plan.after) {
      const before = this.#running.get(id)
      const outcome = before && (await Promise.race([before.result.promise, end.promise]))
      if (outcome === 'stopping') return STOPPING
      const failure = this.#records.get(id)?.failure
      if (outcome !== 'timeout' && failure === undefined) continue
      if (outcome === 'timeout')
        return {
          code: 'dependency_timeout',
          text: `it follows ${id}, which has not arrived in ${plan.timeoutSeconds} s`,
        }
      return {
        code: 'dependency_failed',
        text: `it follows ${id}, which did not arrive: ${failure?.text}`,
      }
    }
    return undefined
  }

  // --- the vote ---

  async #decide(dispatch: Dispatch): Promise<DispatchFailure | undefined> {
    const { clock } = this.#deps.env
    const { plan, record } = dispatch
    const startedMs = clock.monotonic()
    record.state = 'votes'
    this.#rounds.set(record.consensusId as string, dispatch)
    this.#askAll(dispatch, ASK_AGAIN_MS)
    this.#review(dispatch)
    const verdict = await Promise.race([dispatch.verdict.promise, dispatch.end.promise])
    this.#decidedMs += clock.monotonic() - startedMs
    this.#decisions++
    if (verdict === 'agreed') return undefined
    if (verdict === 'stopping') return STOPPING
    for (const target of record.targets.values())
      if (target.vote === null)
        target.problem ??= this.#problemOf(record.queue, target.cluster_id) ?? null
    const tally = tallyText(record)
    if (verdict === 'timeout')
      return {
        code: 'consensus_timeout',
        text: `not decided in ${plan.timeoutSeconds} s: ${tally}`,
      }
    return {
      code: verdict === 'faulty' ? 'byzantine_faults_detected' : 'consensus_failed',
      text: tally,
    }
  }

  /** Asks the clusters that have not voted, and repeats that with exponential back-off. */
  #askAll(dispatch: Dispatch, nextMs: number): void {
    for (const target of dispatch.record.targets.values())
      if (target.vote === null) this.#ask(dispatch, target)
    dispatch.cancelAsking = this.#deps.env.timers.after(nextMs, () =>
      this.#askAll(dispatch, nextMs * 2),
    )
  }

  #ask({ digest, plan, record }: Dispatch, target: Target): void {
    const { clusterId, env, fabric, federation } = this.#deps
    const { guarantee, topic } = plan
    const { cluster_id: cluster } = target
    const { consensusId, id, queue, rules } = record
    if (cluster === clusterId && this.#answersItself(queue)) {
      const refusal = this.#votes.refusal({ queue, topic, cluster, guarantee })
      target.problem = refusal ?? null
      target.vote = refusal === undefined ? 'yes' : 'no'
      return
    }
    if (target.node === undefined || fabric.nodeProblem(target.node) !== undefined)
      target.node = federation.directory.find(queue, cluster)?.node_id ?? target.node
    const question = {
      kind: 'queue_consensus_request',
      consensus_id: consensusId as string,
      dispatch_id: id,
      queue_name: queue,
      topic,
      delivery_guarantee: guarantee,
      source_cluster: clusterId,
      target_cluster: cluster,
      required_weight_threshold: rules?.quorum ?? 1,
      byzantine_fault_threshold: FAULTS_MAX,
      timestamp: env.clock.wall(),
      payload_digest: digest,
    } as const
    target.problem = this.#exchange.ask(question, target.node)
      ? null
      : (this.#problemOf(queue, cluster) ?? 'there is no route to it')
  }

  /**
   * Whether this node casts its cluster's vote. It does if it has the queue, or if no other
   * reachable node has it.
   */
  #answersItself(queue: string): boolean {
    const { clusterId, federation, queues } = this.#deps
    return (
      queues?.get(queue) !== undefined || federation.directory.find(queue, clusterId) === undefined
    )
  }

  /** Returns why the node that has the queue cannot answer, if this node knows a reason. */
  #problemOf(queue: string, cluster: string): string | undefined {
    const { fabric, federation } = this.#deps
    const [entry] = federation.directory.announced(queue, cluster)
    const problem = entry && fabric.nodeProblem(entry.node_id)
    return problem && `${entry.node_id} ${problem.text}`
  }

  /**
   * Handles an incoming vote.
   * @returns False if no dispatch is waiting for it.
   */
  #voted(answer: QueueConsensusVote): boolean {
    const { consensus_id, reason, response_payload, vote, voter_cluster } = answer
    const dispatch = this.#rounds.get(consensus_id)
    const target = dispatch?.record.targets.get(voter_cluster)
    if (dispatch === undefined || target === undefined) return false
    const proof = `${vote} ${digestOf(response_payload)}`
    if (this.#log.debugOn)
      this.#log.debug(
        `answer cluster=${voter_cluster} vote=${vote} reason=${reason ?? '-'} id=${consensus_id}`,
      )
    if (target.proof === proof) return true
    if (target.proof === undefined) {
      // Ignore the vote of a cluster that this node has already excluded.
      if (target.vote !== null) return false
      target.vote = vote ? 'yes' : 'no'
      target.problem =
        reason === undefined ? null : copiedText(reason.slice(0, REASON_CHARACTERS_MAX))
    } else this.#distrust(target)
    target.proof = proof
    this.#review(dispatch)
    return true
  }

  #distrust(target: Target): void {
    if (target.vote === 'contradictory') return
    target.vote = 'contradictory'
    target.problem = 'it sent two different votes'
    if (this.#untrusted.size < UNTRUSTED_MAX) this.#untrusted.add(target.cluster_id)
    this.#log.warn(
      `cluster contradicts itself, and its votes no longer count cluster=${target.cluster_id}`,
    )
  }

  /**
   * Re-evaluates a dispatch after a vote. The outcome may now be certain, or one more cluster may
   * need the message.
   */
  #review(dispatch: Dispatch): void {
    const { rules, state, targets } = dispatch.record
    const verdict = rules && verdictOf(targets.values(), rules)
    if (verdict !== undefined && verdict !== 'open') dispatch.verdict.resolve(verdict)
    if (state === 'votes') return
    for (const target of targets.values())
      if (target.vote === 'yes' && target.delivered === null) this.#deliverTo(dispatch, target)
    if (state === 'over' && [...targets.values()].every(({ vote }) => vote !== null))
      this.#forget(dispatch)
  }

  // --- the delivery ---

  async #deliver(dispatch: Dispatch): Promise<DispatchFailure | undefined> {
    const { plan, record } = dispatch
    const { clustersRequired: required } = plan
    const targets = [...record.targets.values()]
    record.state = 'delivers'
    for (const target of targets) {
      if (target.delivered === null && (record.rules === undefined || target.vote === 'yes'))
        this.#deliverTo(dispatch, target)
    }
    await Promise.race([dispatch.arrived.promise, dispatch.end.promise])
    const missing = targets.filter(({ delivered }) => delivered === false)
    const arrived = targets.filter(({ delivered }) => delivered === true).length
    if (required === undefined ? missing.length === 0 : arrived >= required) return undefined
    const where = missing.map(({ cluster_id, problem }) => `${cluster_id} (${problem})`).join(', ')
    const wanted = required === undefined ? '' : `, ${required} are needed`
    return {
      code: 'delivery_failed',
      text: `${arrived} of ${arrived + missing.length} clusters have the message${wanted}, but not ${where}`,
    }
  }

  #deliverTo(dispatch: Dispatch, target: Target): void {
    const { payload, plan, record } = dispatch
    const { guarantee, options, topic } = plan
    target.delivered = false
    target.problem = 'not known yet whether its queue has the message'
    dispatch.pending++
    const settle = (problem: string | null): void => {
      target.delivered = problem === null
      target.problem = problem
      if (--dispatch.pending === 0) dispatch.arrived.resolve('arrived')
    }
    const init = {
      topic,
      guarantee,
      options,
      targetCluster: target.cluster_id,
      messageId: record.id,
    }
    this.#deps.federation.send(record.queue, payload, init).then(
      ({ error_message }) => settle(error_message),
      (error: unknown) => settle(errorLine(error)),
    )
  }
}
