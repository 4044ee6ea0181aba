/**
 * Carries the requests and responses of the default group's members, in the message format of the
 * Python implementation. A response is matched to its request by id.
 */

import type { MessageRouter } from '../../../cluster/fabric/index.ts'
import { comparableNodeUrl, type Env, type LogScope } from '../../../core/base/index.ts'
import {
  errorLine,
  type FabricMessage,
  type PayloadScan,
  quoted,
  RAFT_TOPICS,
  RawJson,
  scanFabricPayload,
  scannedMember,
  scannedText,
} from '../../../core/wire/index.ts'
import type { Outgoing } from '../raft/messages.ts'
import {
  answerText,
  RPC_KINDS,
  type RpcKind,
  readAnswer,
  readRequest,
  requestText,
} from './payloads.ts'

export interface PythonTransportDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'random'>
  readonly nodeId: string
  readonly router: Pick<MessageRouter, 'send'>
  /** The normalized URLs of the other members. */
  readonly others: readonly string[]
  /** Returns the node id for a member's URL. */
  idOf(url: string): string
  /** Returns the cluster of a node, or this node's cluster if the node is unknown. */
  clusterOf(node: string): string
}

export interface ReceivedMessage {
  readonly from: string
  readonly body: Omit<Outgoing, 'to'>
}

/** A received request that this member has not answered yet. */
interface PendingRequest {
  readonly id: string
  readonly sender: string
  readonly cluster: string | null
  /** The neighbour through which the request arrived. */
  readonly via: string | undefined
}

/** The topic is only informational. Messages are dispatched by the payload's `kind`. */
const TOPIC = `${RAFT_TOPICS}rpc`
/**
 * The maximum number of unanswered requests that are remembered. A leader sends only one at a time.
 */
const PENDING_MAX = 1_000

/** Members are identified by their normalized URLs. */
export class PythonTransport {
  readonly #deps: PythonTransportDeps
  readonly #log: LogScope
  readonly #pending = new Map<number, PendingRequest>()
  #lastPendingTicket = 0
  /**
   * The latest ticket sent. A request id contains only a ticket's low digits, so this is needed to
   * reconstruct the full ticket.
   */
  #lastTicket = 0
  /** A random id for this run of the node, so that responses to an earlier run are ignored. */
  readonly #runId: string

  constructor(deps: PythonTransportDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('raft.rpc')
    this.#runId = hex(deps.env.random.int(2 ** 32))
  }

  send({ answer, request, ticket, to }: Outgoing): void {
    const { idOf, nodeId } = this.#deps
    if (request !== undefined) {
      const payload = requestText(nodeId, request)
      if (payload === undefined) return
      this.#lastTicket = ticket
      const id = `raft_${this.#runId}${hex(ticket)}`
      this.#transmit('request', id, request.kind as RpcKind, idOf(to), payload)
    } else if (answer !== undefined) {
      const asked = this.#pending.get(ticket)
      if (asked === undefined) return
      this.#pending.delete(ticket)
      const payload = answerText(nodeId, answer)
      this.#transmit('response', asked.id, answer.kind as RpcKind, asked.sender, payload, asked)
    }
  }

  /** Decodes a message. Returns undefined if it is not a valid Raft message from another member. */
  receive(message: FabricMessage, scan: PayloadScan | undefined): ReceivedMessage | undefined {
    let problem = 'no valid message of a member'
    try {
      const payload = scan ?? scanFabricPayload(message.payload)
      const found = payload && this.#read(message, payload)
      if (found !== undefined) return found
    } catch (error) {
      problem = errorLine(error)
    }
    if (this.#log.debugOn) this.#log.debug(`message skipped reason=${problem}`)
    return undefined
  }

  #transmit(
    kind: 'request' | 'response',
    id: string,
    rpc: RpcKind,
    target: string,
    payload: string,
    to?: PendingRequest,
  ): void {
    const { clusterOf, nodeId, router } = this.#deps
    if (this.#log.debugOn) this.#log.debug(`${rpc} ${kind} target=${target}`)
    const text = `{"kind":"raft-rpc-${kind}","request_id":${quoted(id)},"rpc_kind":"${rpc}","sender_id":${quoted(nodeId)},"target_id":${quoted(target)},"payload":${payload},"term":null}`
    const message = { id, topic: TOPIC, type: 'control', payload: new RawJson(text) } as const
    router.send(message, { node: target, cluster: to?.cluster ?? clusterOf(target) }, to?.via)
  }

  #read(message: FabricMessage, payload: PayloadScan): ReceivedMessage | undefined {
    const sender = scannedText(payload, 'sender_id') ?? ''
    const rpc = scannedText(payload, 'rpc_kind') ?? ''
    const from = comparableNodeUrl(sender)
    if (!this.#deps.others.includes(from) || !RPC_KINDS.has(rpc)) return undefined
    const id = scannedText(payload, 'request_id') ?? ''
    const kind = scannedText(payload, 'kind')
    const text = scannedMember(payload, 'payload') ?? '{}'
    if (kind === 'raft-rpc-response') {
      const isOfThisRun = id.startsWith(`raft_${this.#runId}`)
      const answer = isOfThisRun ? readAnswer(rpc as RpcKind, text, sender) : undefined
      const last = this.#lastTicket
      const ticket = last - ((last - Number.parseInt(id.slice(-8), 16)) >>> 0)
      return answer && { from, body: { ticket, answer } }
    }
    if (kind !== 'raft-rpc-request') return undefined
    const request = readRequest(rpc as RpcKind, text, sender)
    if (request === undefined) return undefined
    const { routing_path: path, source_cluster: cluster } = message.headers
    const ticket = ++this.#lastPendingTicket
    this.#pending.set(ticket, { id, sender, cluster, via: path.at(-1) })
    if (this.#pending.size > PENDING_MAX)
      this.#pending.delete(this.#pending.keys().next().value as number)
    return { from, body: { ticket, request } }
  }
}

/** Formats the low 32 bits of a number as 8 hexadecimal digits. */
function hex(number: number): string {
  return (number % 2 ** 32).toString(16).padStart(8, '0')
}
