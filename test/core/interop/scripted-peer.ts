/**
 * Imitates a node of the Python implementation, as far as its recorded frames describe it. It dials
 * and accepts connections, sends recorded frames, and stores the frames that it receives. It also
 * follows the recorded rules: it closes a link that it dialled if a frame exceeds 1 MiB, and any
 * link after 60 s without a frame.
 */
import { readFileSync } from 'node:fs'
import type { Env } from '../../../src/core/base/index.ts'
import type { Connection, Listener, Network } from '../../../src/core/transport/index.ts'

const RECORDED_SELF = 'ws://127.0.0.1:21040'
const RECORDED_OTHER = 'ws://127.0.0.1:21050'
const RECORDED_CLUSTER = 'p2p'
const RECORDED_AT = 1795490050
const DIALED_MESSAGE_BYTES_MAX = 1024 * 1024
const IDLE_MS = 60_000

export type Json = Record<string, unknown>

export interface Heard {
  readonly text: string
  readonly frame: Json
  /** True if the frame arrived on a link that the peer dialled. */
  readonly onDialed: boolean
}

export interface ScriptedPeerOptions {
  readonly env: Env
  readonly network: Network
  readonly port: number
  readonly clusterId?: string
  readonly instanceId?: string
  /**
   * Whether the peer answers STATUS on accepted links and closes idle links, as the Python
   * implementation does automatically. The default is true.
   */
  readonly alive?: boolean
  /** Called for every incoming frame. */
  readonly onMessage?: (frame: Json) => void
}

export class ScriptedPeer {
  readonly url: string
  readonly heard: Heard[] = []
  readonly closes: { readonly onDialed: boolean; readonly code: number; readonly why: string }[] =
    []
  readonly #options: Required<ScriptedPeerOptions>
  #listener: Listener | undefined
  #dialed: Connection | undefined
  #accepted: Connection | undefined
  #other = ''
  #u = 0
  readonly #stops = new Set<() => void>()
  /** The accepted connections on which this peer has already sent its own STATUS. */
  readonly #greeted = new WeakSet<Connection>()
  /** One link to each node that has identified itself, in the order in which the nodes did so. */
  readonly #nodes = new Map<string, Connection>()
  readonly #calls = new Map<string, (answer: Json) => void>()

  constructor(options: ScriptedPeerOptions) {
    this.#options = {
      clusterId: RECORDED_CLUSTER,
      instanceId: '01M85RQSA77PY2JK7JWAH9H1Y3',
      alive: true,
      onMessage: () => {},
      ...options,
    }
    this.url = `ws://127.0.0.1:${options.port}`
  }

  /** The URLs of the linked nodes, starting with the one that the peer has known longest. */
  get linked(): string[] {
    return [...this.#nodes].filter(([, connection]) => connection.isOpen).map(([url]) => url)
  }

  get links(): number {
    return [this.#dialed, this.#accepted].filter((link) => link?.isOpen).length
  }

  async listen(): Promise<void> {
    const { network, port } = this.#options
    this.#listener = await network.listen(
      { protocol: 'ws', host: '127.0.0.1', port, kind: 'internal' },
      (connection) => {
        this.#accepted = connection
        this.#follow(connection, false)
      },
    )
  }

  async dial(url: string): Promise<void> {
    this.#other = url
    this.#dialed = await this.#options.network.dial(url, { kind: 'internal' })
    this.#follow(this.#dialed, true)
  }

  /**
   * Returns a recorded frame as this peer would send it now, with both URLs, the cluster and the
   * timestamps replaced.
   */
  recorded(name: string, other = this.#other): Json {
    const text = readFileSync(
      new URL(`../../vectors/peer-frames/${name}.json`, import.meta.url),
      'utf8',
    )
    const own =
      text.includes(`"sender_id":"${RECORDED_OTHER}"`) ||
      text.includes(`"departing_node_url":"${RECORDED_OTHER}"`) ||
      text.includes(`"routing_path":["${RECORDED_OTHER}"],"federation`)
    const [self, peer] = own ? [RECORDED_OTHER, RECORDED_SELF] : [RECORDED_SELF, RECORDED_OTHER]
    const { clusterId, instanceId, env } = this.#options
    const shift = env.clock.wall() - RECORDED_AT
    return walk(
      JSON.parse(text),
      (value) => {
        if (typeof value === 'number' && value > 1.79e9 && value < 1.8e9) return value + shift
        if (typeof value !== 'string') return value
        if (value === RECORDED_CLUSTER) return clusterId
        return value.replaceAll(self, '\0').replaceAll(peer, other).replaceAll('\0', this.url)
      },
      instanceId,
    ) as Json
  }

  /**
   * Sends a frame. By default, it uses the link that this peer dialled if that is open, and
   * otherwise the accepted link.
   */
  say(frame: Json, on: 'dialed' | 'accepted' = this.#dialed?.isOpen ? 'dialed' : 'accepted'): void {
    const link = on === 'dialed' ? this.#dialed : this.#accepted
    if (link === undefined) throw new Error(`the scripted peer has no ${on} link`)
    link.send(JSON.stringify(frame))
  }

  /**
   * Calls a function on the other node in the way that a Python node does after losing its own
   * link. It opens a new connection and sends the call first, while the STATUS follows seconds
   * later or never. Resolves with the payload of the reply, whichever link it arrives on.
   */
  async call(url: string, command: string, args: readonly unknown[] = []): Promise<Json> {
    if (this.#dialed?.isOpen !== true) await this.dial(url)
    const frame = this.recorded('call-before-status', url)
    const message = frame.payload as Json
    const id = `call-${++this.#u}`
    const payload = { ...(message.payload as Json), request_id: id, command, args }
    const headers = { ...(message.headers as Json), correlation_id: id }
    const answer = new Promise<Json>((resolve) => this.#calls.set(id, resolve))
    const envelope = {
      ...message,
      message_id: id,
      topic: `mpreg.rpc.execute.${command}`,
      payload,
      headers,
    }
    this.say({ ...frame, payload: envelope }, 'dialed')
    return answer
  }

  /** Sends a frame to a specific node, over the first link established with that node. */
  sayTo(url: string, frame: Json): void {
    this.#nodes.get(url)?.send(JSON.stringify(frame))
  }

  /** Sends a frame as raw text, so that its numbers keep their exact spelling. */
  sayText(text: string): void {
    const link = this.#dialed?.isOpen ? this.#dialed : this.#accepted
    link?.send(text)
  }

  status(): Json {
    const frame = this.recorded('status')
    return {
      ...frame,
      u: `peer-${++this.#u}`,
      server: { ...(frame.server as Json), instance_id: this.#options.instanceId },
    }
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop()
    this.#dialed?.close()
    this.#accepted?.close()
    await this.#listener?.close()
  }

  #follow(connection: Connection, onDialed: boolean): void {
    const { env, alive } = this.#options
    let lastFrameMs = env.clock.monotonic()
    if (alive) {
      const stop = env.timers.every(1000, () => {
        if (env.clock.monotonic() - lastFrameMs > IDLE_MS) connection.close(1000, 'idle')
      })
      this.#stops.add(stop)
    }
    connection.attach({
      message: (text) => {
        lastFrameMs = env.clock.monotonic()
        if (onDialed && Buffer.byteLength(text) > DIALED_MESSAGE_BYTES_MAX)
          return connection.close(1009, 'message too big')
        const frame = JSON.parse(text) as Json
        this.heard.push({ text, frame, onDialed })
        const payload = (frame.payload as Json | undefined)?.payload as Json | undefined
        if (payload?.kind === 'rpc-response')
          this.#calls.get(payload.request_id as string)?.(payload)
        this.#options.onMessage(frame)
        const { server_url: node, what } = (frame.server ?? {}) as Json
        if (what === 'STATUS' && this.#nodes.get(node as string)?.isOpen !== true)
          this.#nodes.set(node as string, connection)
        if (alive && !onDialed && what === 'STATUS') {
          const answer = {
            r: 'STATUS',
            error: null,
            u: frame.u,
            intermediate_results: [],
            execution_summary: null,
          }
          const first = !this.#greeted.has(connection)
          this.#greeted.add(connection)
          if (first) connection.send(JSON.stringify(this.status()))
          connection.send(JSON.stringify(answer))
        }
      },
      malformed: () => {},
      close: ({ code, reason }) => this.closes.push({ onDialed, code, why: reason }),
    })
  }
}

function walk(value: unknown, put: (value: unknown) => unknown, instanceId: string): unknown {
  if (Array.isArray(value)) return value.map((element) => walk(element, put, instanceId))
  if (typeof value !== 'object' || value === null) return put(value)
  return Object.fromEntries(
    Object.entries(value).map(([key, member]) => [
      put(key) as string,
      key === 'instance_id' ? instanceId : walk(member, put, instanceId),
    ]),
  )
}
