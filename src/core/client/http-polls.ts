/**
 * Limits the long polls that a page has open. A browser opens six connections to a server of
 * HTTP/1.1, which all its tabs share, and a poll stays open after its component has gone.
 */
import type { Env } from '../base/index.ts'

const POLLS: readonly unknown[] = ['queue_job_output', 'queue_job_status']
const OPEN_MAX = 3
/** A poll that may not stay open waits this long in the page, and then asks without waiting. */
const PAUSE_MS = 1_000
/** The server checks a login for each request, so a fast stream is read in fewer, larger pages. */
const SPACING_MS = 25

export class HttpPolls {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  /** The oldest comes first, and is the most likely to have no reader any more. */
  readonly #open = new Set<AbortController>()
  #nextMs = 0

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env
  }

  /** Sends any request. Only a long poll is delayed or replaced. */
  async send<T>(
    frame: string,
    post: (body: string, signal?: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const instant = withoutWait(frame)
    if (instant === undefined) return post(frame)
    const nowMs = this.#env.clock.monotonic()
    const delayMs = this.#nextMs - nowMs
    this.#nextMs = Math.min(Math.max(this.#nextMs, nowMs) + SPACING_MS, nowMs + PAUSE_MS)
    if (delayMs > 0) await this.#pause(delayMs)
    const answer = isHidden()
      ? undefined
      : await this.#unlessDisplaced((signal) => post(frame, signal))
    return answer ?? this.#pause(PAUSE_MS).then(() => post(instant))
  }

  async #unlessDisplaced<T>(poll: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> {
    const own = new AbortController()
    for (const oldest of [...this.#open.add(own)].slice(0, -OPEN_MAX)) oldest.abort()
    try {
      return await poll(own.signal)
    } catch (error) {
      if (own.signal.aborted) return undefined
      throw error
    } finally {
      this.#open.delete(own)
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#env.timers.after(ms, resolve))
  }
}

function isHidden(): boolean {
  return (globalThis as { document?: { hidden?: boolean } }).document?.hidden === true
}

/** Returns the same request without its wait, or undefined if it is no long poll. */
function withoutWait(frame: string): string | undefined {
  const request = frame.includes('"wait_seconds"') ? JSON.parse(frame) : undefined
  const [{ fun, kwargs }] = request?.cmds ?? [{}]
  if (!POLLS.includes(fun) || !(kwargs?.wait_seconds > 0)) return undefined
  kwargs.wait_seconds = 0
  return JSON.stringify(request)
}
