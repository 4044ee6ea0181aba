/**
 * Handles fabric frames that arrive on an accepted connection before the peer's STATUS.
 *
 * A node of the Python implementation opens a connection when it has something to send, and may
 * identify itself only seconds later. The sender named in a frame proves nothing by itself. Such
 * frames are therefore served immediately only if a link to the named node is open, and the new
 * connection has the same address and credential. Otherwise they wait for the STATUS. Calls are the
 * exception: they always get a reply, if necessary a refusal.
 */
import type { Cancel } from '../../../core/base/index.ts'
import type { Connection } from '../../../core/transport/index.ts'
import type { Frame } from '../../../core/wire/index.ts'
import {
  EARLY_CHARACTERS_MAX,
  EARLY_FRAMES_MAX,
  EARLY_LINK_TIMEOUT_MS,
  ID_LENGTH_MAX,
} from './constants.ts'
import type { OwnedLink } from './links.ts'
import type { PeerCore } from './peer-core.ts'

interface EarlyFrame {
  readonly frame: Frame
  readonly text: string | undefined
}

export class EarlyFrames {
  readonly #core: PeerCore
  readonly #connection: Connection
  readonly #isAdmitted: (nodeId: string) => boolean
  /** The frames held until the STATUS arrives or a link to their named sender is established. */
  #waiting: EarlyFrame[] = []
  #characters = 0
  /** Set while a link to the frames' named sender is being established. */
  #cancelLinking: Cancel | undefined

  /** @param isAdmitted Returns true if the connection's credential admits the given node. */
  constructor(core: PeerCore, connection: Connection, isAdmitted: (nodeId: string) => boolean) {
    this.#core = core
    this.#connection = connection
    this.#isAdmitted = isAdmitted
  }

  /** Serves or holds a frame. Returns false if the frame was refused. */
  receive(frame: Frame, text: string | undefined): boolean {
    const early = { frame, text }
    const sender = senderOf(frame)
    const isLinking = this.#cancelLinking !== undefined
    const link = sender === undefined || isLinking ? undefined : this.#provenLink(sender)
    if (link !== undefined) {
      if (this.#waiting.length > 0) this.#serve(link)
      return this.#core.dispatch(link, frame, text)
    }
    const mayWait = sender !== undefined && this.#linkTo(sender)
    if (!mayWait && this.#refuseCall(early)) return false
    if (this.#hold(early)) return true
    if (!this.#refuseCall(early)) this.#noteRefused(frame)
    return false
  }

  /** Serves the held frames in order, now that the connection has become a link. */
  identified(link: OwnedLink): void {
    this.#cancelLinking?.()
    this.#cancelLinking = undefined
    this.#serve(link)
  }

  close(): void {
    this.#cancelLinking?.()
    this.#cancelLinking = undefined
    this.#waiting = []
  }

  /** Returns the link to a node if this connection demonstrably comes from that same node. */
  #provenLink(nodeId: string): OwnedLink | undefined {
    const { admission, links } = this.#core
    const connection = this.#connection
    const peer = links.get(nodeId)
    const link = links.best(nodeId)
    if (peer === undefined || link === undefined || !this.#isAdmitted(nodeId)) return undefined
    if (peer.accepted?.isOpen && peer.accepted.credential !== connection.identity.name)
      return undefined
    const isSameAddress = [peer.dialed, peer.accepted].some(
      (known) => known?.isOpen && isSameHost(known.connection, connection),
    )
    const isProven =
      isSameAddress &&
      admission.check(nodeId, peer.clusterId, peer.instanceId, connection) === undefined
    return isProven ? link : undefined
  }

  #hold(early: EarlyFrame): boolean {
    const length = early.text?.length ?? 0
    const isFull =
      this.#waiting.length >= EARLY_FRAMES_MAX || this.#characters + length > EARLY_CHARACTERS_MAX
    if (isFull) return false
    this.#waiting.push(early)
    this.#characters += length
    return true
  }

  #serve(link: OwnedLink): void {
    const served = this.#waiting
    this.#waiting = []
    this.#characters = 0
    for (const { frame, text } of served) if (!link.gone) this.#core.dispatch(link, frame, text)
  }

  /**
   * Starts linking to a node that this node already knows. Returns true if such an attempt is in
   * progress.
   */
  #linkTo(nodeId: string): boolean {
    if (this.#cancelLinking !== undefined) return true
    const { deps, env } = this.#core
    const linking = deps.dials.linkKnown?.(nodeId)
    if (linking === undefined) return false
    const over = (): void => {
      if (this.#cancelLinking === undefined) return
      this.#cancelLinking()
      this.#cancelLinking = undefined
      const link = this.#provenLink(nodeId)
      if (link === undefined) this.#refuseCalls()
      else this.#serve(link)
    }
    this.#cancelLinking = env.timers.after(EARLY_LINK_TIMEOUT_MS, over)
    void linking.then(over)
    return true
  }

  /** Refuses the held calls because no link could be established. */
  #refuseCalls(): void {
    const rest = this.#waiting.filter((early) => !this.#refuseCall(early))
    this.#characters = rest.reduce((sum, { text }) => sum + (text?.length ?? 0), 0)
    this.#waiting = rest
  }

  /** Replies to a call with a refusal. Returns false if the frame is not a call. */
  #refuseCall({ frame, text }: EarlyFrame): boolean {
    const answer = this.#core.deps.handlers.refusedCall?.(
      frame,
      text,
      'no STATUS came before the call, and no link shows whose connection it is',
    )
    if (answer === undefined) return false
    this.#noteRefused(frame)
    this.#core.deliver(this.#connection, answer)
    return true
  }

  #noteRefused({ role }: Frame): void {
    const { counters, env, oncePerPeer } = this.#core
    const { remote } = this.#connection
    counters.fabric_frames_refused++
    oncePerPeer.log(`unidentified ${remote}`, (more) =>
      env.log
        .scope('fabric.connection')
        .warn(
          `frame refused remote=${remote} role=${String(role)}: no STATUS came before it${more}`,
        ),
    )
  }
}

/**
 * Returns the sender named in a frame. Returns undefined for the kinds of frames whose senders
 * always begin with a STATUS.
 */
function senderOf({ payload, role }: Frame): string | undefined {
  const { headers, sender_id } = (payload ?? {}) as {
    readonly headers?: { readonly routing_path?: unknown } | null
    readonly sender_id?: unknown
  }
  const path = headers?.routing_path
  let sender: unknown
  if (role === 'fabric-gossip') sender = sender_id
  else if (role === 'fabric-message' && Array.isArray(path)) sender = path.at(-1)
  return typeof sender === 'string' && sender !== '' && sender.length <= ID_LENGTH_MAX
    ? sender
    : undefined
}

function isSameHost(a: Connection, b: Connection): boolean {
  return (
    a.address !== undefined &&
    b.address !== undefined &&
    comparableAddress(a.address) === comparableAddress(b.address)
  )
}

/**
 * Normalises an address for comparison. An IPv4 address may be written in IPv6 form, and a host can
 * reach itself through any loopback address.
 */
function comparableAddress(address: string): string {
  const plain = address.startsWith('::ffff:') ? address.slice('::ffff:'.length) : address
  return plain === '::1' || plain.startsWith('127.') ? 'loopback' : plain
}
