/**
 * Finds the size limit of a publication on the way to its subscribers. A node knows only the limits
 * of its own links, so it asks each relay, which asks its own relays in turn. No question is needed
 * for a message that fits the narrowest link of the fabric, whose limit the nodes tell each other.
 */
import type { Cancel, Env } from '../base/index.ts'
import {
  type LimitQuestion,
  limitsFrame,
  type OutboundFrame,
  readLimitsFrame,
  type SizeLimit,
} from '../wire/index.ts'

export interface PathLimitsDeps {
  readonly env: Pick<Env, 'timers'>
  readonly nodeId: string
  /** The size of the largest message that this node accepts from another one. */
  readonly ownBytesMax: number
  /** The limit of a link between nodes with default settings. */
  readonly defaultBytesMax: number
  readonly links: {
    connectedWith(extension: 'limits/1'): readonly string[]
    has(nodeId: string, extension: 'limits/1'): boolean
    send(nodeId: string, frame: OutboundFrame<object>): boolean
    frameBytesMax(nodeId: string): number
    sizeLimit?(nodeId: string): SizeLimit | undefined
  }
  /**
   * Returns the neighbours that would get a publication from this node.
   * @param asked The question of a neighbour. It is undefined if the publication begins here.
   */
  hopsOf(topic: string, asked?: LimitQuestion): Hops
}

export interface Hops {
  /** Whether this node has a subscriber itself. */
  readonly isWantedHere: boolean
  /** Maps each neighbour to the nodes that it would relay to. */
  readonly neighbours: ReadonlyMap<string, readonly string[]>
  /** The hubs that would relay to subscribers that only they know. */
  readonly hubs: readonly string[]
}

export interface LinkLimit {
  readonly bytesMax: number
  /** The node whose setting is the limit. It is undefined for the fixed limit of a Python node. */
  readonly node: string | undefined
}

/** The limit is undefined if the publication has no receiver beyond this node. */
export type PathLimit = LinkLimit | undefined | 'unanswered'

/** A client waits ten seconds for its acknowledgement, and should still learn the reason. */
const ANSWER_MS = 8_000
const OPEN_MAX = 10_000

export class PathLimits {
  readonly #deps: PathLimitsDeps
  readonly #open = new Map<
    number,
    { readonly node: string; readonly cancelTimer: Cancel; resolve(limit: PathLimit): void }
  >()
  #lastId = 0
  #lowestBytes: number

  constructor(deps: PathLimitsDeps) {
    this.#deps = deps
    this.#lowestBytes = deps.defaultBytesMax
  }

  /** The lowest limit that this node has heard of. An outdated one only causes questions. */
  get lowestBytes(): number {
    return this.#lowestBytes
  }

  /** Returns the lowest limit among the links from this node towards the known subscribers. */
  ofFirstHops(topic: string): LinkLimit | undefined {
    return this.#lowestOf(this.#deps.hopsOf(topic))
  }

  /** Asks the relays of a publication that begins here. Returns undefined if there are none. */
  beyond(topic: string): Promise<PathLimit> | undefined {
    const answers = this.#askRelays(topic, this.#deps.hopsOf(topic), [])
    return answers.length === 0 ? undefined : Promise.all(answers).then(lowest)
  }

  linked(nodeId: string, isUp: boolean): void {
    const { defaultBytesMax, links } = this.#deps
    if (!isUp) {
      for (const [id, { node }] of this.#open) if (node === nodeId) this.#end(id, 'unanswered')
      return
    }
    if (this.#lowestBytes < defaultBytesMax && links.has(nodeId, 'limits/1'))
      links.send(nodeId, limitsFrame({ lowest: this.#lowestBytes }))
    this.#noteLowest(links.frameBytesMax(nodeId))
  }

  /** @throws {FrameError} If the payload is invalid. */
  receive(from: string, payload: unknown): void {
    const read = readLimitsFrame(payload)
    if ('lowest' in read) this.#noteLowest(read.lowest)
    else if ('topic' in read) void this.#answer(from, read)
    else if (this.#open.get(read.id)?.node === from) {
      const { id, limit } = read
      this.#end(
        id,
        limit ? { bytesMax: limit.bytes_max, node: limit.node ?? undefined } : undefined,
      )
    }
  }

  close(): void {
    for (const id of this.#open.keys()) this.#end(id, 'unanswered')
  }

  async #answer(from: string, question: LimitQuestion): Promise<void> {
    const { id, path, topic } = question
    const hops = this.#deps.hopsOf(topic, question)
    const isUsed = hops.isWantedHere || hops.neighbours.size > 0
    const { nodeId: node, ownBytesMax: bytesMax } = this.#deps
    const own = isUsed ? [{ node, bytesMax }, this.#lowestOf(hops)] : []
    const found = lowest([...own, ...(await Promise.all(this.#askRelays(topic, hops, path)))])
    // Without an answer, the asking node comes to the same result.
    if (found === 'unanswered') return
    const limit = found ? { bytes_max: found.bytesMax, node: found.node ?? null } : null
    this.#deps.links.send(from, limitsFrame({ id, limit }))
  }

  #askRelays(topic: string, hops: Hops, before: readonly string[]): Promise<PathLimit>[] {
    const { links, nodeId } = this.#deps
    const relays = new Map<string, readonly string[] | null>(hops.neighbours)
    for (const hub of hops.hubs) relays.set(hub, null)
    const path = [...before, nodeId]
    const served = [...hops.neighbours].flat(2)
    return [...relays]
      .filter(([relay, nodes]) => nodes?.length !== 0 && links.has(relay, 'limits/1'))
      .map(([relay, nodes]) =>
        this.#ask(relay, { topic, nodes: nodes && [...nodes], except: nodes ? [] : served, path }),
      )
  }

  #ask(node: string, question: Omit<LimitQuestion, 'id'>): Promise<PathLimit> {
    const { env, links } = this.#deps
    const id = ++this.#lastId
    if (this.#open.size >= OPEN_MAX || !links.send(node, limitsFrame({ id, ...question })))
      return Promise.resolve('unanswered')
    const { promise, resolve } = Promise.withResolvers<PathLimit>()
    const cancelTimer = env.timers.after(ANSWER_MS, () => this.#end(id, 'unanswered'))
    this.#open.set(id, { node, cancelTimer, resolve })
    return promise
  }

  #end(id: number, limit: PathLimit): void {
    const open = this.#open.get(id)
    this.#open.delete(id)
    open?.cancelTimer()
    open?.resolve(limit)
  }

  #noteLowest(bytes: number): void {
    if (bytes >= this.#lowestBytes) return
    this.#lowestBytes = bytes
    const { links } = this.#deps
    const frame = limitsFrame({ lowest: bytes })
    for (const node of links.connectedWith('limits/1')) links.send(node, frame)
  }

  #lowestOf({ neighbours }: Hops): LinkLimit | undefined {
    return narrowest(Array.from(neighbours.keys(), (node) => this.#limitOf(node)))
  }

  #limitOf(nodeId: string): LinkLimit {
    const { links } = this.#deps
    return links.sizeLimit?.(nodeId) ?? { bytesMax: links.frameBytesMax(nodeId), node: undefined }
  }
}

function lowest(limits: readonly PathLimit[]): PathLimit {
  const known = limits.filter((limit) => limit !== 'unanswered')
  return known.length < limits.length ? 'unanswered' : narrowest(known)
}

function narrowest(limits: readonly (LinkLimit | undefined)[]): LinkLimit | undefined {
  let found: LinkLimit | undefined
  for (const limit of limits)
    if (limit !== undefined && limit.bytesMax < (found?.bytesMax ?? Number.POSITIVE_INFINITY))
      found = limit
  return found
}
