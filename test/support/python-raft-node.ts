/** Imitates a server of the Python implementation with a Raft member, on real sockets. */
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import { createSocketNetwork } from '../../src/core/transport/index.ts'
import { type Json, ScriptedPeer } from '../core/interop/scripted-peer.ts'
import { PythonRaftMember, type PythonRequest, type Rpc } from './python-raft-member.ts'

const HEARTBEAT_MS = 50
const CLUSTER = 'p2p'

export interface PythonRaftNodeOptions {
  readonly url: string
  readonly members: readonly string[]
  /** How long the member waits without hearing from a leader before it starts an election. */
  readonly electionMs: number
}

export class PythonRaftNode {
  readonly member: PythonRaftMember
  readonly #peer: ScriptedPeer
  readonly #electionMs: number
  readonly #open = new Map<string, PythonRequest>()
  #timer: NodeJS.Timeout | undefined
  #heardMs = performance.now()
  #ids = 0

  constructor({ electionMs, members, url }: PythonRaftNodeOptions) {
    const env = createRealEnv({ log: silentLog })
    this.member = new PythonRaftMember(url, members)
    this.#electionMs = electionMs
    const port = Number(new URL(url).port)
    this.#peer = new ScriptedPeer({
      env,
      network: createSocketNetwork({ env }),
      port,
      onMessage: (frame) => this.#receive(frame),
    })
  }

  /** The number of connections that other nodes have closed. */
  get closes(): number {
    return this.#peer.closes.length
  }

  async start(): Promise<void> {
    await this.#peer.listen()
    this.#heardMs = performance.now()
    this.#timer = setInterval(() => this.#tick(), HEARTBEAT_MS)
  }

  /** Dials a peer, as a Python server also does. */
  async dial(url: string): Promise<void> {
    await this.#peer.dial(url)
    this.#peer.say(this.#peer.status(), 'dialed')
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await this.#peer.stop()
  }

  /** Sends a Raft message with an arbitrary payload to another member. */
  say(to: string, kind: 'request' | 'response', rpc: string, id: string, payload: Json): void {
    const { id: self } = this.member
    const rpcObject = {
      kind: `raft-rpc-${kind}`,
      request_id: id,
      rpc_kind: rpc,
      sender_id: self,
      target_id: to,
      payload,
      term: null,
    }
    const path = {
      routing_path: [self],
      federation_path: [CLUSTER],
      hop_budget: 5,
      priority: 'normal',
      metadata: {},
    }
    const headers = {
      correlation_id: id,
      source_cluster: CLUSTER,
      target_cluster: CLUSTER,
      ...path,
    }
    const message = {
      message_id: id,
      topic: 'mpreg.fabric.raft.rpc',
      message_type: 'control',
      delivery: 'at_least_once',
    }
    this.#peer.sayTo(to, {
      role: 'fabric-message',
      payload: { ...message, payload: rpcObject, headers, timestamp: Date.now() / 1000 },
    })
  }

  #tick(): void {
    const { member } = this
    if (member.role === 'leader') for (const id of member.others) this.#ask(member.requestTo(id))
    else if (performance.now() - this.#heardMs > this.#electionMs * (1 + 0.5 * Math.random())) {
      this.#heardMs = performance.now()
      for (const request of member.campaign()) this.#ask(request)
    }
  }

  #ask(request: PythonRequest): void {
    const id = `raft_${(++this.#ids).toString(16).padStart(16, '0')}`
    this.#open.set(id, request)
    this.say(request.to, 'request', request.rpc, id, request.payload as Json)
  }

  #receive(frame: Json): void {
    const {
      kind,
      payload,
      request_id: id,
      rpc_kind: rpc,
      sender_id: sender,
      target_id: target,
    } = ((frame.payload as Json | undefined)?.payload ?? {}) as Record<string, string> & {
      readonly payload: Json
    }
    if (target !== this.member.id) return
    if (kind === 'raft-rpc-request') {
      const answer = this.member.receive(rpc as Rpc, payload)
      if (answer.success === true || answer.vote_granted === true) this.#heardMs = performance.now()
      this.say(sender as string, 'response', rpc as string, id as string, answer)
    } else if (kind === 'raft-rpc-response') {
      const request = this.#open.get(id as string)
      this.#open.delete(id as string)
      if (request !== undefined) this.member.answered(request, payload)
    }
  }
}
