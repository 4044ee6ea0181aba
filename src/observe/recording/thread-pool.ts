/**
 * Finds out whether the thread pool of libuv is full. Node.js does not say, so this submits a tiny
 * task and sees whether it gets a thread. https://docs.libuv.org/en/v1.x/threadpool.html
 */
import { randomFill } from 'node:crypto'
import { hostname } from 'node:os'
import { runtimeHas } from '../../core/platform/runtime.ts'
import type { WaitReport, WaitSource } from '../../core/telemetry/index.ts'

/** Turns are counted, and not the time, because a blocked event loop would delay the task too. */
const TURNS = 25
const TURN_MS = 20
/** One burst is no fault, so two probes must agree that are between these times apart. */
const FAULT_MS_MIN = 3_000
const PAUSE_MS_MAX = 90_000

/** Node.js lists these requests. It does not list those of crypto, zlib and addons. */
const LISTED_REQUESTS = [
  ['FSReq', 'file operation'],
  ['GetAddrInfoReq', 'name lookup'],
] as const

export class ThreadPoolProbe implements WaitSource {
  /** A task that is still queued serves later reports too. */
  #task: Promise<boolean> | undefined
  /** The first and the last of the probes in a row that have found the pool full. */
  #full: { readonly sinceMs: number; readonly lastMs: number } | undefined

  async report(report: WaitReport): Promise<void> {
    if (!runtimeHas('libuvThreadPool')) return
    const { nowMs } = report
    const isContinued = this.#full !== undefined && nowMs - this.#full.lastMs <= PAUSE_MS_MAX
    const sinceMs = (isContinued && this.#full?.sinceMs) || nowMs
    this.#full = (await this.#getsThread()) ? undefined : { sinceMs, lastMs: nowMs }
    if (this.#full === undefined) return
    report.presumedWait = {
      kind: 'thread_pool',
      name: 'thread pool',
      place: `${hostname()}, process ${process.pid}`,
      ms: nowMs - sinceMs + TURNS * TURN_MS,
      is_fault: nowMs - sinceMs >= FAULT_MS_MIN,
      text: `the thread pool of Node.js, which is full of ${requestsText()}`,
      remedy: 'Limit how many of those run at once, or raise UV_THREADPOOL_SIZE.',
    }
  }

  async #getsThread(): Promise<boolean> {
    this.#task ??= new Promise((resolve) =>
      randomFill(new Uint8Array(1), () => {
        this.#task = undefined
        resolve(true)
      }),
    )
    const late = Promise.withResolvers<boolean>()
    let turns = 0
    const timer = setInterval(() => ++turns === TURNS && late.resolve(false), TURN_MS).unref()
    try {
      return await Promise.race([this.#task, late.promise])
    } finally {
      clearInterval(timer)
    }
  }
}

/** The listed requests may only be queued behind the others, so those are always named too. */
function requestsText(): string {
  const active = process.getActiveResourcesInfo()
  const listed = LISTED_REQUESTS.filter(([type]) => active.some((one) => one.startsWith(type)))
  return [...listed.map(([, noun]) => `${noun}s`), 'hashing or compression'].join(', ')
}
