/**
 * Requests and answers of the members of the default group, in the messages of the Python
 * implementation. An answer is known by the id of its request.
 */
import { comparableNodeUrl, type Env, type LogScope } from '../../../base/index.ts'
import type { MessageRouter } from '../../../fabric/index.ts'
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
} from '../../../wire/index.ts'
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
  /** The other members, by the normal form of their URLs. */
  readonly others: readonly string[]
  /** The id of such a node. */
  idOf(url: string): string
  /** The cluster of a node; that of this one if nothing is known of it. */
  clusterOf(node: string): string
}

export interface ReceivedMessage {
  readonly from: string
  readonly body: Omit<Outgoing, 'to'>
}

/** A request that waits for the answer of this member. */
interface Asked {
  readonly id: string
  readonly sender: string
  readonly cluster: string | null
  /** The neighbour that it came from. */
  readonly via: string | undefined
}

/** For people: dispatch is by the payload's `kind`. */
const TOPIC = `${RAFT_TOPICS}rpc`
/** Requests without an answer that are remembered: a leader sends one at a time. */
const ASKED_MAX = 1_000

/** Members go by the normal form of their URLs. */
export class PythonTransport {
  readonly #deps: PythonTransportDeps
  readonly #log: LogScope
  readonly #asked = new Map<number, Asked>()
  #lastAsked = 0
  /** Ids have the last digits of a ticket. */
  #lastTicket = 0
  /** Answers to an earlier run of this node are not for this one. */
  readonly #run: string

  constructor(deps: PythonTransportDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('raft.rpc')
    this.#run = hex(deps.env.random.int(2 ** 32))
  }

  send({ answer, request, ticket, to }: Outgoing): void {
    const { idOf, nodeId } = this.#deps
    if (request !== undefined) {
      const payload = requestText(nodeId, request)
      if (payload === undefined) return
      this.#lastTicket = ticket
      const id = `raft_${this.#run}${hex(ticket)}`
      this.#transmit('request', id, request.kind as RpcKind, idOf(to), payload)
    } else if (answer !== undefined) {
      const asked = this.#asked.get(ticket)
      if (asked === undefined) return
      this.#asked.delete(ticket)
      const payload = answerText(nodeId, answer)
      this.#transmit('response', asked.id, answer.kind as RpcKind, asked.sender, payload, asked)
    }
  }

  /** Undefined: nothing that a member can use. */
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
    to?: Asked,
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
      const isOfThisRun = id.startsWith(`raft_${this.#run}`)
      const answer = isOfThisRun ? readAnswer(rpc as RpcKind, text, sender) : undefined
      const last = this.#lastTicket
      const ticket = last - ((last - Number.parseInt(id.slice(-8), 16)) >>> 0)
      return answer && { from, body: { ticket, answer } }
    }
    if (kind !== 'raft-rpc-request') return undefined
    const request = readRequest(rpc as RpcKind, text, sender)
    if (request === undefined) return undefined
    const { routing_path: path, source_cluster: cluster } = message.headers
    const ticket = ++this.#lastAsked
    this.#asked.set(ticket, { id, sender, cluster, via: path.at(-1) })
    if (this.#asked.size > ASKED_MAX) this.#asked.delete(this.#asked.keys().next().value as number)
    return { from, body: { ticket, request } }
  }
}

/** 8 digits. */
function hex(number: number): string {
  return (number % 2 ** 32).toString(16).padStart(8, '0')
}
