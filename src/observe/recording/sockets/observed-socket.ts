/**
 * Passes what happens on one socket to its conversation. A listener would make the socket flow, or
 * handle its errors, so this shadows methods of that one object instead. It reads no content.
 */
import type { Socket } from 'node:net'
import { type Cancel, isOwnConnection } from '../../../core/base/index.ts'
import { failureCode, isTimeout } from '../outgoing-requests.ts'
import { shadowMethod, type Wrapper } from '../wrap-method.ts'
import { Conversation, type ConversationDeps } from './conversation.ts'

export interface ObservedSocketDeps extends ConversationDeps {
  /** An observer is in this map until it stops. */
  readonly observed: Map<unknown, ObservedSocket>
}

export class ObservedSocket {
  readonly conversation: Conversation
  readonly #deps: ObservedSocketDeps
  readonly #hasOnread: boolean
  readonly #undo: Cancel[] = []
  #socket: Socket
  #bytesRead = 0
  /** The event whose listeners are running. */
  #event: unknown

  constructor(socket: Socket, to: { peer: string; hasOnread?: boolean }, deps: ObservedSocketDeps) {
    this.conversation = new Conversation(to.peer, this, deps)
    this.#deps = deps
    this.#hasOnread = to.hasOnread === true
    this.#socket = socket
    this.#attach()
  }

  /** Whether the application would notice an answer. */
  get isRead(): boolean {
    return this.#hasOnread || ['data', 'readable'].some((one) => this.#socket.listenerCount(one))
  }

  /** This is a step of its own, because `connect` resets the socket's `write`. */
  observeWrites(): void {
    if (this.#undo.length === 0) return
    this.#before('write', () => {
      if (!this.#stopIfLeftOut() && this.#socket.writable)
        this.conversation.wrote(this.#event === 'data')
    })
  }

  /** Continues on the TLS socket that takes the place of the plain one. */
  upgrade(secure: Socket): void {
    this.#detach()
    this.#socket = secure
    this.#attach()
    this.observeWrites()
    this.conversation.opening('securing')
  }

  /** Stops, and leaves later connections to the same peer alone too. */
  leaveOut(): void {
    this.#deps.watch.noteServer(this.conversation.peer)
    this.stop()
  }

  stop(): void {
    this.#detach()
    this.conversation.close()
  }

  #attach(): void {
    const socket = this.#socket
    this.#deps.observed.set(socket, this)
    this.#bytesRead = socket.destroyed ? 0 : socket.bytesRead
    this.#shadow('emit', (self, args, emit) => {
      const outer = this.#event
      this.#event = args[0]
      this.#emitted(args[0], args[1])
      try {
        return emit.apply(self, args)
      } finally {
        this.#event = outer
      }
    })
    // Node.js refreshes the idle timeout before it delivers any bytes, even to `onread`.
    this.#before('_unrefTimer', () => {
      const { bytesRead } = socket
      if (bytesRead > this.#bytesRead && !socket.connecting) this.conversation.received()
      this.#bytesRead = bytesRead
    })
    this.#before('end', () => {
      if (this.conversation.isOpen) this.#closed(undefined)
    })
    this.#before('destroy', (error) => this.#closed(error))
  }

  #detach(): void {
    this.#deps.observed.delete(this.#socket)
    for (const undo of this.#undo.splice(0).reverse()) undo()
  }

  #emitted(event: unknown, detail: unknown): void {
    if (event === 'connect') this.conversation.connected('encrypted' in this.#socket)
    if (event === 'lookup') this.conversation.lookedUp(detail)
    else if (event === 'error') this.#closed(detail)
    else if (event === 'end') {
      this.conversation.endedByPeer()
      this.stop()
    } else if (event === ('encrypted' in this.#socket ? 'secureConnect' : 'connect')) {
      if (this.#stopIfLeftOut()) return
      this.conversation.opened()
      if (this.#socket.writableEnded) this.stop()
    }
  }

  #closed(error: unknown): void {
    if (this.#stopIfLeftOut()) return
    // The errors of the system and of TLS have a code. Any other error is the application's own,
    // and so is that of a pipeline whose other stream has closed.
    const { code, name } = Object(error)
    if (typeof code === 'string' && name !== 'AbortError' && !code.startsWith('ERR_STREAM_'))
      this.conversation.failed(failureCode(error))
    else if (this.#event === 'timeout' || isTimeout(error)) this.conversation.failed('TimeoutError')
    // The application's own `checkServerIdentity` may refuse a certificate with any error.
    else if (!this.conversation.isOpen && Object(this.#socket).authorizationError)
      this.conversation.failed('The certificate of the server was refused')
    else this.conversation.endedByApplication()
    this.stop()
  }

  /** Some sockets show only later whose they are, like the tunnel that an HTTP agent has opened. */
  #stopIfLeftOut(): boolean {
    if ('_httpMessage' in this.#socket || this.#deps.watch.measures(this.conversation.peer))
      this.leaveOut()
    else if (isOwnConnection(this.#socket)) this.stop()
    return this.#undo.length === 0
  }

  #before(name: string, observe: (first: unknown) => void): void {
    this.#shadow(name, (self, args, original) => {
      observe(args[0])
      return original.apply(self, args)
    })
  }

  #shadow(name: string, wrapper: Wrapper<Socket>): void {
    this.#undo.push(shadowMethod(this.#socket, name, wrapper))
  }
}
