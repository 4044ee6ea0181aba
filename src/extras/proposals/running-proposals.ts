/**
 * Handles the proposals and votes of a running node.
 *
 * A node sends its proposals and votes to all linked nodes in its cluster. Nodes of this
 * implementation also relay frames that are new to them, and send open and agreed proposals to
 * nodes that join later. That way a proposal also reaches nodes that have no link to its sender.
 * Python nodes do neither.
 */

import type { FabricHost, FabricPart, System, SystemHost } from '../../cluster/contract/index.ts'
import {
  type Cancel,
  copiedText,
  coversName,
  type Env,
  incrementClock,
  type LogScope,
  loggedError,
} from '../../core/base/index.ts'
import { logOncePer } from '../../core/telemetry/index.ts'
import {
  type ConsensusProposal,
  type ConsensusVote,
  consensusProposal,
  consensusVote,
  copyValue,
  encodeJson,
  errorLine,
  type Frame,
  OutboundFrame,
  parseFrame,
  RawJson,
  readFrame,
} from '../../core/wire/index.ts'
import { AgreedValues } from './agreed-values.ts'
import {
  type Ballot,
  isOpen,
  type ProposalView,
  requiredVotes,
  statusAfterVote,
  viewOf,
  votesOf,
} from './ballot.ts'
import { type ConflictRule, settle } from './conflicts.ts'
import type { ProposalWithoutVotes } from './doctor.ts'
import { Electorate } from './electorate.ts'
import { explainProposal } from './explain.ts'
import { FormerSize } from './former-size.ts'
import {
  type NodeProposals,
  type Proposal,
  ProposalError,
  type ProposalJudge,
  type ProposeOptions,
} from './node-proposals.ts'
import { proposalRows } from './page.ts'

const TIMEOUT_SECONDS = 30
/**
 * The timeout is capped because a proposal is a question to running applications, not a lasting
 * record of desired state.
 */
const TIMEOUT_SECONDS_MAX = 3_600
const VALUE_CHARACTERS_MAX = 64 * 1024
const KEY_CHARACTERS_MAX = 1_024
const OPEN_MAX = 1_000
const ENDED_KEPT = 1_000
/**
 * The maximum number of proposals for which votes are buffered because they arrived before the
 * proposal.
 */
const EARLY_MAX = 1_000
const LOG_INTERVAL_MS = 60_000
/** The maximum number of proposals without enough votes that are reported to the doctor. */
const REPORTED_MAX = 20

interface Watched<T> {
  readonly keys: string
  readonly does: T
}

/** The reason why a proposal or vote from another node was ignored. */
type Ignored = 'other_cluster' | 'not_its_own' | 'too_large' | 'too_many'

export class RunningProposals implements System<NodeProposals> {
  readonly #host: SystemHost
  readonly #env: Env
  readonly #clusterId: string
  readonly #seeds: ReadonlySet<string>
  readonly #log: LogScope
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The fabric, which is undefined until the node starts. */
  #fabric: FabricHost | undefined
  #stopObserving: Cancel = () => {}

  /** Open and ended proposals by id, with the most recent last. */
  readonly #ballots = new Map<string, Ballot>()
  /** Votes that arrived before their proposal, keyed by proposal id and then by node. */
  readonly #earlyVotes = new Map<string, Map<string, boolean>>()
  /** Cancels the timeout timer of each open proposal. */
  readonly #deadlines = new Map<string, Cancel>()
  /** Resolves the `ended` promise of each proposal that this node made. */
  readonly #endings = new Map<string, (view: ProposalView) => void>()
  readonly #agreed = new AgreedValues()
  readonly #electorate: Electorate
  readonly #formerSize: FormerSize

  readonly #judges = new Set<Watched<ProposalJudge>>()
  readonly #rules = new Set<Watched<ConflictRule>>()
  readonly #listeners = new Set<Watched<(value: unknown, key: string) => void>>()

  readonly #ended = { committed: 0, rejected: 0, timeout: 0 }
  readonly #votes = { for: 0, against: 0 }
  readonly #ignored: Record<Ignored, number> = {
    other_cluster: 0,
    not_its_own: 0,
    too_large: 0,
    too_many: 0,
  }
  /** The number of values that were agreed concurrently with another value. */
  #conflicts = 0
  /** The linked nodes that have already been sent the proposals they missed. */
  readonly #informed = new Set<string>()

  readonly api: NodeProposals = {
    propose: (key, value, options) => {
      if (options?.majority !== false) this.#checkClusterIsKnown()
      return this.#propose(key, value, options)
    },
    vote: (id, isFor) => this.#vote(id, isFor),
    judge: (keys, judge) => this.#judge(keys, judge),
    settle: (keys, rule) => watch(this.#rules, keys, rule),
    onAgreed: (keys, listener) => watch(this.#listeners, keys, listener),
    agreed: (key) => copyValue(this.#settled(key)?.value),
    list: () => [...this.#ballots.values()].map(viewOf),
  }

  constructor(host: SystemHost) {
    const { env, settings } = host
    this.#host = host
    this.#env = env
    this.#clusterId = settings.clusterId
    this.#seeds = new Set([...settings.peers, settings.connect ?? []].flat())
    this.#electorate = new Electorate(env.clock, (id) => this.#hasResigned(id))
    this.#log = env.log.scope('fabric.consensus')
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
    this.#formerSize = new FormerSize(env, this.#log)
  }

  restore(): Promise<void> | undefined {
    const keys = this.#host.storage()?.keys
    return keys && this.#formerSize.restore(keys)
  }

  join(fabric: FabricHost): FabricPart {
    this.#fabric = fabric
    this.#stopObserving = fabric.catalog.observe(({ delta }) => {
      for (const { node_id: id } of delta.nodes) this.#inform(id)
      this.#countNodes()
    })
    return {
      frames: {
        'consensus-proposal': (from, frame, text) => this.#onProposal(from, textOf(frame, text)),
        'consensus-vote': (from, frame, text) => this.#onVote(from, textOf(frame, text)),
      },
      explanations: {
        proposal: (name) =>
          explainProposal(
            {
              clusterId: this.#clusterId,
              now: this.#env.clock.wall(),
              ballots: [...this.#ballots.values()],
              voters: this.#voters(),
              isGone: (id) => this.#isGone(id),
            },
            name,
          ),
      },
      linked: (nodeId, isUp) => {
        if (isUp) this.#inform(nodeId)
        else this.#informed.delete(nodeId)
        this.#countNodes()
      },
    }
  }

  stop(): Promise<void> | undefined {
    this.#stopObserving()
    for (const cancel of this.#deadlines.values()) cancel()
    for (const [id, resolve] of this.#endings) {
      const ballot = this.#ballots.get(id) as Ballot
      ballot.status = 'timeout'
      resolve(viewOf(ballot))
    }
    return this.#formerSize.stop()
  }

  rows() {
    return proposalRows(this.api.list())
  }

  snapshot() {
    return {
      open: this.#deadlines.size,
      ended: this.#ended,
      votes: this.#votes,
      conflicts: this.#conflicts,
      ignored: this.#ignored,
    }
  }

  facts() {
    return { proposals_without_votes: this.#withoutVotes() }
  }

  // --- Operations of this node's application ---

  #propose(key: string, value: unknown, options: ProposeOptions = {}): Proposal {
    const { threshold, timeoutSeconds = TIMEOUT_SECONDS } = options
    const { clock, random } = this.#env
    const { nodeId } = this.#joined()
    const text = encodeJson(value ?? null)
    checkProposal(key, text, threshold, timeoutSeconds)
    if (this.#deadlines.size >= OPEN_MAX)
      throw new ProposalError(`${OPEN_MAX} proposals are open: wait until some have ended`)
    const now = clock.wall()
    const id = this.#newId()
    const size = Math.max(
      this.#countNodes(),
      options.majority === false ? 1 : this.#formerSize.size,
    )
    const frame: ConsensusProposal = {
      role: 'consensus-proposal',
      proposal_id: id,
      proposer_node_id: nodeId,
      state_key: key,
      proposed_value: {
        value: new RawJson(text),
        vector_clock: incrementClock(this.#agreed.clockOf(key), nodeId),
        node_id: nodeId,
        timestamp: now,
      },
      required_votes: requiredVotes(size, options),
      consensus_deadline: now + timeoutSeconds,
      u: random.ulid(),
      cluster_id: this.#clusterId,
    }
    const ballot = this.#begin(frame, new RawJson(text).parse(), timeoutSeconds)
    const ended = new Promise<ProposalView>((resolve) => this.#endings.set(id, resolve))
    this.#log.info(`proposal ${id} made key=${key} votes_required=${frame.required_votes}`)
    this.#send(frame, this.#neighbours())
    void this.#askJudges(ballot)
    return { id, ended }
  }

  #newId(): string {
    const { clock, random } = this.#env
    const { nodeId } = this.#joined()
    for (;;) {
      const id = `proposal_${nodeId}_${Math.floor(clock.wall())}_${random.int(10_000)}`
      if (!this.#ballots.has(id)) return id
    }
  }

  #vote(id: string, isFor: boolean): boolean {
    const { nodeId } = this.#joined()
    const ballot = this.#ballots.get(id)
    if (ballot === undefined || !this.#count(ballot, nodeId, isFor)) return false
    this.#send(this.#voteFrame(id, nodeId, isFor), this.#neighbours())
    return true
  }

  #judge(keys: string, judge: ProposalJudge): Cancel {
    const cancel = watch(this.#judges, keys, judge)
    for (const ballot of this.#ballots.values()) {
      const hasVoted = !isOpen(ballot) || ballot.votes.has(this.#joined().nodeId)
      if (!hasVoted && coversName([keys], ballot.frame.state_key)) void this.#askJudges(ballot)
    }
    return cancel
  }

  async #askJudges(ballot: Ballot): Promise<void> {
    const { proposal_id: id, state_key: key } = ballot.frame
    for (const { does, keys } of [...this.#judges]) {
      if (!coversName([keys], key)) continue
      try {
        const isFor = await does(viewOf(ballot))
        if (isFor === undefined) continue
        this.#vote(id, isFor)
        return
      } catch (error) {
        this.#log.error(
          `a judge of '${key}' failed, and did not vote: ${errorLine(loggedError(this.#log, error))}`,
          error,
        )
      }
    }
  }

  // --- Frames from other nodes ---

  #onProposal(from: string, read: TextFrame): void {
    const frame = readFrame(consensusProposal, read.frame, read.text, 0)
    const { proposal_id: id, proposer_node_id: proposer, state_key: key } = frame
    const { length } = frame.proposed_value.value.text
    let why = this.#reasonToIgnore(from, frame.cluster_id, proposer)
    if (why === undefined && this.#ballots.has(id)) return
    if (length > VALUE_CHARACTERS_MAX || key.length > KEY_CHARACTERS_MAX) why ??= 'too_large'
    if (this.#deadlines.size >= OPEN_MAX) why ??= 'too_many'
    if (why !== undefined) return this.#ignore(why, from, 'proposal')
    const kept = keptProposal(frame)
    const seconds = lifetimeSeconds(frame, this.#env.clock.wall())
    const ballot = this.#begin(kept, kept.proposed_value.value.parse(), seconds)
    this.#log.info(`proposal ${id} stored key=${key} votes_required=${frame.required_votes}`)
    if (!isOpen(ballot)) return
    this.#relay(kept, from, proposer)
    void this.#askJudges(ballot)
  }

  #onVote(from: string, read: TextFrame): void {
    const frame = readFrame(consensusVote, read.frame, read.text, 0)
    const { proposal_id: id, vote, voter_id: voter } = frame
    const why = this.#reasonToIgnore(from, frame.cluster_id, voter)
    const ballot = this.#ballots.get(id)
    if (why !== undefined) this.#ignore(why, from, 'vote')
    else if (ballot === undefined) this.#keepEarly(copiedText(id), copiedText(voter), vote)
    else if (this.#count(ballot, copiedText(voter), vote)) this.#relay(frame, from, voter)
  }

  /**
   * Returns the reason to ignore a frame, or undefined if it is for this cluster and its sender is
   * allowed to send it.
   * @param of The node that created the proposal or vote.
   */
  #reasonToIgnore(from: string, cluster: string, of: string): Ignored | undefined {
    const { links } = this.#joined()
    if (cluster !== this.#clusterId || links.clusterOf(from) !== this.#clusterId)
      return 'other_cluster'
    return of === from || links.has(from, 'sync/1') ? undefined : 'not_its_own'
  }

  #ignore(why: Ignored, from: string, what: string): void {
    this.#ignored[why]++
    this.#warnings.log(`${why} ${from}`, (more) =>
      this.#log.warn(`${what} of ${from} ignored: ${why}${more}`),
    )
  }

  #keepEarly(id: string, voter: string, isFor: boolean): void {
    const known = this.#earlyVotes.get(id) ?? new Map<string, boolean>()
    this.#earlyVotes.set(id, known)
    if (!known.has(voter)) known.set(voter, isFor)
    if (this.#earlyVotes.size > EARLY_MAX)
      this.#earlyVotes.delete(this.#earlyVotes.keys().next().value as string)
  }

  // --- Lifecycle of a proposal ---

  #begin(frame: ConsensusProposal, value: unknown, seconds: number): Ballot {
    const { clock, timers } = this.#env
    const startedAt = clock.wall()
    const ballot: Ballot = {
      frame,
      value,
      status: 'pending',
      votes: new Map(),
      startedAt,
      endsAt: startedAt + seconds,
    }
    const { proposal_id: id } = frame
    this.#ballots.set(id, ballot)
    if (this.#log.debugOn)
      this.#log.debug(`voting opened proposal=${id} key=${frame.state_key} seconds=${seconds}`)
    const cancel = timers.after(seconds * 1000, () => this.#end(ballot, 'timeout'))
    this.#deadlines.set(id, cancel)
    for (const [voter, vote] of this.#earlyVotes.get(id) ?? []) this.#count(ballot, voter, vote)
    this.#earlyVotes.delete(id)
    return ballot
  }

  /**
   * Records a vote and updates the proposal's status.
   * @returns False if the proposal has ended or the node has already voted.
   */
  #count(ballot: Ballot, voter: string, isFor: boolean): boolean {
    if (!isOpen(ballot) || ballot.votes.has(voter)) return false
    ballot.votes.set(voter, isFor)
    this.#votes[isFor ? 'for' : 'against']++
    if (this.#log.debugOn)
      this.#log.debug(
        `vote recorded proposal=${ballot.frame.proposal_id} voter=${voter} vote=${isFor}`,
      )
    const status = statusAfterVote(ballot, this.#voters())
    if (status === 'committed' || status === 'rejected') this.#end(ballot, status)
    else ballot.status = status
    return true
  }

  #end(ballot: Ballot, status: 'committed' | 'rejected' | 'timeout'): void {
    const { proposal_id: id, required_votes: required, state_key: key } = ballot.frame
    this.#deadlines.get(id)?.()
    this.#deadlines.delete(id)
    ballot.status = status
    ballot.endsAt = this.#env.clock.wall()
    this.#ended[status]++
    const line = `proposal ${id} key=${key} ${status} votes=${votesOf(ballot, true).length}/${required}`
    if (status === 'timeout')
      this.#log.warn(`${line}: mpreg explain proposal shows who did not vote`)
    else this.#log.info(line)
    // Reinsert the proposal, so that ended proposals are ordered by when they ended.
    this.#ballots.delete(id)
    this.#ballots.set(id, ballot)
    if (this.#ballots.size > OPEN_MAX + ENDED_KEPT) this.#forgetOldestEnded()
    if (status === 'committed') this.#commit(ballot)
    this.#endings.get(id)?.(viewOf(ballot))
    this.#endings.delete(id)
  }

  #forgetOldestEnded(): void {
    const oldest = this.#ballots.values().find((ballot) => !isOpen(ballot))
    if (oldest !== undefined) this.#ballots.delete(oldest.frame.proposal_id)
  }

  // --- Agreed values ---

  #commit(ballot: Ballot): void {
    const { state_key: key } = ballot.frame
    if (!this.#agreed.add(ballot)) return
    const result = this.#settled(key)
    const { length } = this.#agreed.of(key)
    if (length > 1) {
      this.#conflicts++
      if (this.#log.debugOn)
        this.#log.debug(`values agreed at the same time key=${key} values=${length}`)
    }
    for (const { does, keys } of [...this.#listeners]) {
      if (!coversName([keys], key)) continue
      try {
        does(copyValue(result?.value), key)
      } catch (error) {
        this.#log.error(
          `a listener of '${key}' failed: ${errorLine(loggedError(this.#log, error))}`,
          error,
        )
      }
    }
    // Under `consensus_required`, the winning value's proposer proposes it again. The new
    // proposal's clock supersedes all the conflicting values.
    const isAskedAgain =
      this.#agreed.of(key).length > 1 && this.#ruleOf(key).policy === 'consensus_required'
    if (isAskedAgain && result?.winner?.nodeId === this.#fabric?.nodeId)
      this.#propose(key, result?.value)
  }

  #settled(key: string) {
    const values = this.#agreed.of(key)
    if (values.length === 0) return undefined
    return settle(values, this.#ruleOf(key), (error) =>
      this.#log.error(
        `the rule for '${key}' failed; its policy decides: ${errorLine(error)}`,
        error,
      ),
    )
  }

  #ruleOf(key: string): ConflictRule {
    return [...this.#rules].findLast(({ keys }) => coversName([keys], key))?.does ?? {}
  }

  // --- Nodes of the cluster ---

  /**
   * Returns the fabric.
   * @throws {ProposalError} If the node has not started yet.
   */
  #joined(): FabricHost {
    if (this.#fabric === undefined)
      throw new ProposalError('the node has not started, so it cannot ask other nodes yet')
    return this.#fabric
  }

  /**
   * A node that knows no other would be a majority by itself.
   * @throws {ProposalError} If it had others before its restart, if it is in production and has no
   *   storage that could tell, or if one of its seeds may lead to others.
   */
  #checkClusterIsKnown(): void {
    const { catalog, links, nodeId } = this.#joined()
    const clusterId = this.#clusterId
    this.#countNodes()
    if (this.#electorate.hasMetOthers) return
    if (catalog.nodes({ clusterId }).some(({ node_id }) => node_id !== nodeId)) return
    const foreign = links.connected().filter((id) => links.clusterOf(id) !== clusterId)
    const hasSeedsLeft = this.#seeds.difference(new Set([nodeId])).size > foreign.length
    if (hasSeedsLeft || this.#formerSize.size > 1 || this.#host.refusesQueues)
      throw new ProposalError(
        'this node has not joined its cluster, so it cannot know how many votes are needed: propose again once it has reached its peers, or pass majority: false to let it decide alone',
      )
  }

  #countNodes(): number {
    const size = this.#electorate.count(this.#voters())
    this.#formerSize.note(size)
    return size
  }

  #isGone(id: string): boolean {
    const state = this.#fabric?.membership.stateOf(id)
    return state === 'failed' || state === 'left'
  }

  #hasResigned(id: string): boolean {
    const { catalog, links, membership } = this.#joined()
    if (membership.stateOf(id) === 'left' || links.isConnected(id)) return true
    return catalog.nodes({ clusterId: this.#clusterId }).some(({ node_id }) => node_id === id)
  }

  /**
   * Returns the nodes of this cluster that can vote: Python nodes, and nodes that have proposals
   * enabled.
   */
  #voters(): Set<string> {
    const { catalog, links, nodeId } = this.#joined()
    const clusterId = this.#clusterId
    const python = links
      .connected()
      .filter((id) => links.clusterOf(id) === clusterId && !links.has(id, 'sync/1'))
    const able = catalog
      .nodes({ clusterId })
      .filter(
        ({ capabilities, node_id: id }) =>
          capabilities.includes('proposals') || !catalog.isVersioned(id),
      )
    return new Set([nodeId, ...python, ...able.map(({ node_id: id }) => id)])
  }

  #neighbours(): string[] {
    const able = this.#voters()
    return this.#joined()
      .links.connected()
      .filter((id) => able.has(id))
  }

  #send(frame: ConsensusProposal | ConsensusVote, to: readonly string[]): void {
    const sent =
      frame.role === 'consensus-proposal'
        ? new OutboundFrame(frame, consensusProposal.write)
        : new OutboundFrame(frame, consensusVote.write)
    for (const id of to) this.#joined().links.send(id, sent)
  }

  /** Relays a frame to linked nodes, except its sender and its creator. */
  #relay(frame: ConsensusProposal | ConsensusVote, from: string, maker: string): void {
    const siblings = this.#joined().siblings()
    this.#send(
      frame,
      siblings.filter((id) => id !== from && id !== maker),
    )
  }

  #voteFrame(id: string, voter: string, vote: boolean): ConsensusVote {
    return {
      role: 'consensus-vote',
      proposal_id: id,
      vote,
      voter_id: voter,
      u: this.#env.random.ulid(),
      cluster_id: this.#clusterId,
    }
  }

  /**
   * Sends a node the proposals and votes that it missed, as soon as it is linked and known to be a
   * voter.
   */
  #inform(id: string): void {
    const { links, nodeId } = this.#joined()
    if (this.#informed.has(id) || !links.isConnected(id) || !this.#voters().has(id)) return
    this.#informed.add(id)
    const isSibling = links.has(id, 'sync/1')
    const open = [...this.#ballots.values()].filter(isOpen)
    // A Python node accepts a proposal only from its proposer.
    const missed = isSibling
      ? [...this.#agreed.ballots(), ...open]
      : open.filter(({ frame }) => frame.proposer_node_id === nodeId)
    for (const { frame, votes: given } of missed) {
      const votes = [...given].map(([voter, vote]) =>
        this.#voteFrame(frame.proposal_id, voter, vote),
      )
      // Send the votes first where possible, so that an agreed proposal commits on arrival without
      // triggering new votes.
      const frames = isSibling ? [...votes, frame] : [frame, ...votes]
      for (const each of frames) this.#send(each, [id])
    }
  }

  /** Lists the proposals that timed out or can no longer get enough votes, for the doctor. */
  #withoutVotes(): ProposalWithoutVotes[] {
    const all = this.#fabric === undefined ? new Set<string>() : this.#voters()
    const found = [...this.#ballots.values()].flatMap((ballot): ProposalWithoutVotes[] => {
      const { frame, startedAt, status } = ballot
      const missing = [...all].filter((voter) => !ballot.votes.has(voter))
      const gone = missing.filter((voter) => this.#isGone(voter))
      const votes = votesOf(ballot, true).length
      const possible = votes + missing.length - gone.length
      if (status !== 'timeout' && !(isOpen(ballot) && possible < frame.required_votes)) return []
      return [
        {
          id: frame.proposal_id,
          key: frame.state_key,
          proposer: frame.proposer_node_id,
          votes,
          required: frame.required_votes,
          missing,
          gone,
          ended_at: status === 'timeout' ? ballot.endsAt : null,
          since: startedAt,
        },
      ]
    })
    return found.slice(-REPORTED_MAX)
  }
}

/**
 * Validates the arguments of a new proposal.
 * @throws {ProposalError} If the key, value size, threshold or timeout is out of range.
 */
function checkProposal(
  key: unknown,
  text: string,
  threshold: number | undefined,
  timeoutSeconds: number,
): void {
  if (typeof key !== 'string' || key === '' || key.length > KEY_CHARACTERS_MAX)
    throw new ProposalError(`a proposal needs a key of 1 to ${KEY_CHARACTERS_MAX} characters`)
  if (text.length > VALUE_CHARACTERS_MAX)
    throw new ProposalError(
      `the value for '${key}' has ${text.length} characters, and at most ${VALUE_CHARACTERS_MAX} can be proposed: propose a reference to it instead`,
    )
  if (threshold !== undefined && !(threshold > 0 && threshold <= 1))
    throw new ProposalError(
      `the threshold must be a share of the nodes, above 0 and at most 1, not ${threshold}`,
    )
  if (!(timeoutSeconds > 0 && timeoutSeconds <= TIMEOUT_SECONDS_MAX))
    throw new ProposalError(
      `a proposal can stay open for at most ${TIMEOUT_SECONDS_MAX} s, not ${timeoutSeconds}`,
    )
}

function watch<T>(set: Set<Watched<T>>, keys: string, does: T): Cancel {
  const watched = { keys, does }
  set.add(watched)
  return () => void set.delete(watched)
}

interface TextFrame {
  readonly frame: Frame
  readonly text: string
}

/**
 * Returns a frame with its text. In-process connections pass frames as objects, so those are
 * serialized here.
 */
function textOf(frame: Frame, text: string | undefined): TextFrame {
  if (text !== undefined) return { frame, text }
  const printed = encodeJson(frame)
  return { frame: parseFrame(printed), text: printed }
}

/** Copies a proposal's strings, because the proposal outlives the frame that it arrived in. */
function keptProposal(frame: ConsensusProposal): ConsensusProposal {
  const { proposed_value: proposed } = frame
  return {
    ...frame,
    proposal_id: copiedText(frame.proposal_id),
    proposer_node_id: copiedText(frame.proposer_node_id),
    state_key: copiedText(frame.state_key),
    proposed_value: {
      ...proposed,
      value: new RawJson(copiedText(proposed.value.text)),
      node_id: copiedText(proposed.node_id),
    },
  }
}

/**
 * Returns how long a received proposal stays open on this node. If the deadline is implausible by
 * the local clock, the proposer's full timeout is used instead.
 */
function lifetimeSeconds(
  { consensus_deadline: deadline, proposed_value: { timestamp } }: ConsensusProposal,
  now: number,
): number {
  const whole = Math.min(TIMEOUT_SECONDS_MAX, Math.max(1, deadline - timestamp))
  const left = deadline - now
  return left > 0 && left < whole ? left : whole
}
