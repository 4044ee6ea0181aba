/**
 * Edits the head of a request at the moment when its connection sends it. Only then is it known
 * where the host's name has led. The request's own list of headers never changes, so a library that
 * follows a redirect, signs or retries cannot copy what is added here.
 */
import type { ClientHttp2Session } from 'node:http2'
import type { Socket } from 'node:net'
import type { Patch } from '../../../core/base/index.ts'
import { shadowMethod } from '../wrap-method.ts'
import { editedFields, editedHead, type HeaderPolicy } from './request-head.ts'

export interface PendingHead extends HeaderPolicy {
  /** Returns the text with which the request begins, or null if it has none yet. */
  text(): string | null
}

/** Further pipelined requests of one socket are sent as they are. */
const PENDING_MAX = 1_000

export class HeadWrites {
  readonly #patch: Patch
  readonly #pending = new WeakMap<Socket, PendingHead[]>()
  readonly #sessions = new WeakMap<Socket, { next: HeaderPolicy | undefined }>()

  constructor(patch: Patch) {
    this.#patch = patch
  }

  /** Call this before an HTTP/1.1 request is written to the socket. */
  expect(socket: Socket, head: PendingHead): void {
    const pending = this.#pending.get(socket) ?? this.#watchSocket(socket)
    if (pending.length < PENDING_MAX) pending.push(head)
  }

  /** Call this right before a stream is opened in the HTTP/2 session of the socket. */
  expectStream(socket: Socket, policy: HeaderPolicy): void {
    const session = this.#sessions.get(socket) ?? this.#watchSession(socket)
    session.next = policy
  }

  /** A socket that is still connecting calls this method again once it is open. */
  #watchSocket(socket: Socket): PendingHead[] {
    const pending: PendingHead[] = []
    this.#pending.set(socket, pending)
    if (!('_writeGeneric' in socket)) return pending
    shadowMethod<Socket>(socket, '_writeGeneric', (self, args, write) => {
      if (pending.length > 0 && !self.connecting) this.#edit(args, pending)
      return write.apply(self, args)
    })
    return pending
  }

  /** @param args Those of `_writeGeneric`: whether the data is a list of chunks, and the data. */
  #edit(args: unknown[], pending: PendingHead[]): void {
    if (this.#patch.isUndone) return
    try {
      if (!args[0]) args[1] = editedChunk(args[1], pending)
      else
        for (const one of args[1] as { chunk: unknown }[])
          one.chunk = editedChunk(one.chunk, pending)
    } catch (error) {
      this.#patch.failed(error)
    }
  }

  #watchSession(socket: Socket): { next: HeaderPolicy | undefined } {
    const state: { next: HeaderPolicy | undefined } = { next: undefined }
    this.#sessions.set(socket, state)
    const key = Object.getOwnPropertySymbols(socket).find(
      ({ description }) => description === 'http2Session',
    )
    const session: ClientHttp2Session | undefined = key && Reflect.get(socket, key)
    if (typeof session?.request !== 'function') return state
    shadowMethod(session, 'request', (self, args, request) => {
      const { next } = state
      state.next = undefined
      try {
        if (next !== undefined && !Array.isArray(args[0]) && !this.#patch.isUndone)
          args[0] = editedFields(Object(args[0]), next)
      } catch (error) {
        this.#patch.failed(error)
      }
      return request.apply(self, args)
    })
    return state
  }
}

/** Both `node:http` and undici write a head as one string, which the body may follow. */
function editedChunk(chunk: unknown, pending: PendingHead[]): unknown {
  if (typeof chunk !== 'string') return chunk
  for (let at = 0; at < pending.length; at++) {
    const expected = pending[at] as PendingHead
    const head = expected.text()
    // This is several times faster than `startsWith`, which compares single characters.
    if (head === null || chunk.slice(0, head.length) !== head) continue
    // The earlier requests were given up before they were written.
    if (at === pending.length - 1) pending.length = 0
    else pending.splice(0, at + 1)
    const end = head.length - (head.endsWith('\r\n\r\n') ? 4 : 2)
    return editedHead(head.slice(0, end), expected) + chunk.slice(end)
  }
  return chunk
}
