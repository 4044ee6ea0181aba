/** Times the name lookup, the TCP handshake and the TLS handshake of one connection. */
import type { Socket } from 'node:net'
import type { Cancel, ConnectionPhases } from '../../core/base/index.ts'

type Phase = keyof ConnectionPhases

export class PhaseTimer {
  /** The steps that wait for the connection share this object, so it is complete if they hang. */
  readonly phases: ConnectionPhases
  #phase: Phase | undefined
  #sinceMs = 0

  /** @param phases The earlier phases of the same connection. */
  constructor(first: Phase, phases: ConnectionPhases = {}) {
    this.phases = phases
    this.#enter(first)
  }

  /** A socket reports each address of a name, and a name that it has not found. */
  lookedUp(error: unknown): void {
    if (this.#phase === 'lookup_ms' && !error) this.#enter('connect_ms')
  }

  connected(isSecure: boolean): void {
    if (this.#phase !== 'tls_ms' && this.#phase !== undefined)
      this.#enter(isSecure ? 'tls_ms' : undefined)
  }

  opened(): void {
    this.#enter(undefined)
  }

  #enter(phase: Phase | undefined): void {
    const nowMs = performance.now()
    if (this.#phase !== undefined) this.phases[this.#phase] = nowMs - this.#sinceMs
    if (phase !== undefined) this.phases[phase] = null
    this.#phase = phase
    this.#sinceMs = nowMs
  }
}

interface PhaseWatch {
  readonly first: Phase
  readonly phases: ConnectionPhases
  lookedUp?(): void
  ended(isOpen: boolean): void
}

/** Times a socket until it is open or closed, or until the result is called. */
export function timePhases(socket: Socket, watch: PhaseWatch): Cancel {
  const isSecure = 'encrypted' in socket
  const timer = new PhaseTimer(watch.first, watch.phases)
  const lookedUp = (error: unknown): void => {
    timer.lookedUp(error)
    watch.lookedUp?.()
  }
  const connected = (): void => (isSecure ? timer.connected(true) : opened())
  const opened = (): void => {
    timer.opened()
    end(true)
  }
  const closed = (): void => end(false)
  const end = (isOpen: boolean): void => {
    socket.off('lookup', lookedUp).off('connect', connected)
    socket.off('secureConnect', opened).off('close', closed)
    watch.ended(isOpen)
  }
  socket.on('lookup', lookedUp).on('connect', connected).on('close', closed)
  if (isSecure) socket.on('secureConnect', opened)
  return closed
}
