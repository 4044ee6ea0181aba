/**
 * Restarts a node. The node is drained, and its process then exits in a way that makes its
 * supervisor start it again.
 */
import type { Env } from '../../../core/base/index.ts'
import { watchRequests } from '../runtime/running-requests.ts'
import type { Drain } from './drain.ts'
import { leaveService } from './graceful-stop.ts'

/**
 * EX_TEMPFAIL from sysexits.h. A failure code is used because many supervisors do not restart a
 * process that exited successfully.
 */
export const RESTART_EXIT_CODE = 75
/** How long the application's other work may keep the process alive after the node has stopped. */
const PROGRAM_ENDS_MS = 10_000

export interface RestartDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly drain: Drain
  /** The supervisor that would restart the process, or undefined if there is none. */
  readonly supervisor: string | undefined
  /** Ends the process so that it is restarted. See {@link endForRestart}. */
  end(): Promise<void>
  /**
   * True if the node is being stopped deliberately, for example by a signal, and so should stay
   * stopped.
   */
  isStopping(): boolean
}

export class Restart {
  readonly supervisor: string | undefined
  readonly #deps: RestartDeps
  /** Counts restart requests. Only the latest one ends the process. */
  #requestCount = 0

  constructor(deps: RestartDeps) {
    this.supervisor = deps.supervisor
    this.#deps = deps
    if (deps.supervisor !== undefined) watchRequests()
  }

  /**
   * Gives the node up to `longestMs` to finish its work, then restarts it. Putting the node back
   * into service in the meantime cancels the restart.
   */
  begin(longestMs: number): void {
    this.#deps.drain.isRestarting = true
    void this.#run(longestMs)
  }

  async #run(longestMs: number): Promise<void> {
    const { drain, end, env, isStopping } = this.#deps
    const order = ++this.#requestCount
    await leaveService(env, drain, longestMs)
    if (order !== this.#requestCount || !drain.isRestarting || isStopping()) return
    drain.hasLeftService = true
    await end()
  }
}

/** @param stop Stops the node. */
export async function endForRestart(stop: () => Promise<void>): Promise<void> {
  // The application may exit with its own code, so the code is overridden on exit.
  process.once('exit', () => {
    process.exitCode = RESTART_EXIT_CODE
  })
  const isHandled = process.listenerCount('SIGTERM') > 0
  if (isHandled) process.emit('SIGTERM', 'SIGTERM')
  await stop()
  if (!isHandled) await watchRequests().finish(PROGRAM_ENDS_MS)
  if (isHandled) setTimeout(() => process.exit(), PROGRAM_ENDS_MS).unref()
  else process.exit()
}
