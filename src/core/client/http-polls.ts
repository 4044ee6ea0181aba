/**
 * Sends the long polls of a browser in shared requests. A browser opens only six connections to a
 * server of HTTP/1.1, and the server checks a login for each request.
 *
 * A request ends with its first answers, and its other polls are sent again. The polls therefore
 * travel in lanes, each with at most one open request, so that a fast stream does not make the node
 * read all idle jobs again for each chunk.
 */
import type { Env } from '../base/index.ts'
import { AccessDeniedError } from '../transport/browser.ts'
import { POLLS_PER_BATCH, type PollAnswers, type PollFrame } from '../wire/browser.ts'

/** Resolves with the answer to each poll that has one. */
export type SendPolls = (
  frames: readonly PollFrame[],
  waitMs: number,
  signal: AbortSignal,
) => Promise<PollAnswers['answers']>

/**
 * A poll is `active` at first, and `idle` after a while without an answer. Once its wait is over it
 * is `due`, and the node answers it immediately.
 */
const LANES = ['active', 'idle', 'due'] as const
type Lane = (typeof LANES)[number]

interface Poll extends PromiseWithResolvers<string> {
  readonly frame: PollFrame
  /** The arguments as text. They recur in the next poll if this one has brought no change. */
  readonly key: string
  readonly sinceMs: number
  readonly untilMs: number
  lane: Lane
  /** The number of requests that have ended without its answer. */
  drops: number
}

const ACTIVE_MS = 2_000
/** A poll whose read takes longer than that of a fast stream would never finish beside it. */
const ACTIVE_DROPS_MAX = 2
/** A fast stream is read in fewer, larger pages. */
const SPACING_MS = 25
/** The node reads a job for each poll, so a larger request is repeated less often. */
const SPACING_MS_PER_POLL = 8
/** A hidden tab asks at this interval, because all tabs share the browser's connections. */
const HIDDEN_SPACING_MS = 1_000
/** A request that fails sooner than this was not ended by a time limit. */
const HOST_LIMIT_MS_MIN = 1_000
/**
 * What looked like a limit may have been a deploy, so it is kept for only so many of its lengths.
 */
const HOST_LIMIT_LENGTHS_KEPT = 60

export class HttpPolls {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #send: SendPolls
  /** The client's limit on pending requests bounds this set. */
  readonly #polls = new Set<Poll>()
  readonly #requests = new Map<Lane, { polls: Poll[]; stop: AbortController }>()
  /** The earliest time for the next request of each lane. */
  readonly #nextMs = new Map<Lane, number>()
  #dueKeys = new Set<string>()
  /** The longest wait that the host is believed to allow. */
  #limit = { waitMs: 0, untilMs: Number.NEGATIVE_INFINITY }
  #isScheduled = false

  constructor(env: Pick<Env, 'clock' | 'timers'>, send: SendPolls) {
    this.#env = env
    this.#send = send
  }

  /** Resolves with the poll's response frame, or rejects with the error of its request. */
  add(frame: PollFrame): Promise<string> {
    const [{ kwargs }] = frame.cmds
    const key = JSON.stringify(kwargs)
    const sinceMs = this.#env.clock.monotonic()
    const untilMs = sinceMs + Number(kwargs.wait_seconds) * 1000
    const lane = this.#dueKeys.has(key) ? 'idle' : 'active'
    const poll: Poll = { ...Promise.withResolvers(), frame, key, sinceMs, untilMs, lane, drops: 0 }
    this.#polls.add(poll)
    this.#schedule()
    return poll.promise
  }

  #schedule(): void {
    if (this.#isScheduled || this.#polls.size === 0) return
    this.#isScheduled = true
    this.#env.timers.after(isHidden() ? HIDDEN_SPACING_MS : SPACING_MS, () => {
      this.#isScheduled = false
      this.#assignLanes()
      for (const lane of LANES) void this.#serve(lane)
    })
  }

  /**
   * The polls become due together, so that their successors begin in one request. A young one is
   * spared, because it may be waiting for a queue that is about to appear.
   */
  #assignLanes(): void {
    const nowMs = this.#env.clock.monotonic()
    const waiting = [...this.#polls].filter(({ lane }) => lane !== 'due')
    const isOver = ({ untilMs }: Poll): boolean => isHidden() || untilMs <= nowMs
    const areDue = waiting.some(isOver)
    if (areDue) this.#dueKeys = new Set(waiting.map(({ key }) => key))
    for (const poll of waiting) {
      const isOld = nowMs - poll.sinceMs >= ACTIVE_MS
      if (isOver(poll) || (areDue && isOld)) poll.lane = 'due'
      else if (isOld || poll.drops >= ACTIVE_DROPS_MAX) poll.lane = 'idle'
    }
  }

  /** Replaces the request of a lane, unless it has the lane's polls already. It never rejects. */
  async #serve(lane: Lane): Promise<void> {
    const polls = [...this.#polls].filter((poll) => poll.lane === lane).slice(0, POLLS_PER_BATCH)
    const open = this.#requests.get(lane)
    if (polls.length > 0 && polls.every((poll) => open?.polls.includes(poll))) return
    const sentMs = this.#env.clock.monotonic()
    if (polls.length > 0 && sentMs < (this.#nextMs.get(lane) ?? sentMs)) return this.#schedule()
    open?.stop.abort()
    this.#requests.delete(lane)
    if (polls.length === 0) return
    const stop = new AbortController()
    this.#nextMs.set(lane, sentMs + polls.length * SPACING_MS_PER_POLL)
    const waitMs = lane === 'due' ? 0 : this.#waitMsOf(polls, sentMs)
    this.#requests.set(lane, { polls, stop })
    try {
      const frames = polls.map(({ frame }) => frame)
      this.#answered(polls, await this.#send(frames, waitMs, stop.signal))
    } catch (error) {
      if (stop.signal.aborted) return
      this.#failed(polls, error, Math.min(waitMs, this.#env.clock.monotonic() - sentMs))
    }
    if (!stop.signal.aborted) this.#requests.delete(lane)
    this.#schedule()
  }

  /** Unanswered polls go to the back, so that those which did not fit the request get a turn. */
  #answered(polls: readonly Poll[], answers: PollAnswers['answers']): void {
    for (const [at, poll] of polls.entries()) {
      const answer = answers[at]
      if (!this.#polls.delete(poll)) continue
      poll.drops++
      if (answer) poll.resolve(answer)
      else this.#polls.add(poll)
    }
  }

  /** If the host seems to have ended the request, its polls are repeated with a shorter wait. */
  #failed(polls: readonly Poll[], error: unknown, waitedMs: number): void {
    const untilMs = this.#env.clock.monotonic() + HOST_LIMIT_LENGTHS_KEPT * waitedMs
    if (waitedMs >= HOST_LIMIT_MS_MIN && !(error instanceof AccessDeniedError))
      this.#limit = { waitMs: 0.75 * waitedMs, untilMs }
    else for (const poll of polls) if (this.#polls.delete(poll)) poll.reject(error)
  }

  #waitMsOf(polls: readonly Poll[], nowMs: number): number {
    const waits = polls.map(({ untilMs }) => untilMs - nowMs)
    if (polls[0]?.lane === 'active' || polls.length === POLLS_PER_BATCH) waits.push(ACTIVE_MS)
    if (nowMs < this.#limit.untilMs) waits.push(this.#limit.waitMs)
    return Math.max(1, Math.min(...waits))
  }
}

function isHidden(): boolean {
  return (globalThis as { document?: { hidden?: boolean } }).document?.hidden === true
}
