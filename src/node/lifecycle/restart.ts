/**
 * The restart of a node: it is drained, and its process ends in such a way that whatever supervises
 * it starts it again.
 */
import type { Env } from '../../base/index.ts'
import { watchRequests } from '../runtime/running-requests.ts'
import type { Drain } from './drain.ts'
import { leaveService } from './graceful-stop.ts'

/**
 * EX_TEMPFAIL of sysexits.h. It is a failure, because many supervisors start nothing again that has
 * ended well.
 */
export const RESTART_EXIT_CODE = 75
/** What else the program does may keep the process for so long after the node has stopped. */
const PROGRAM_ENDS_MS = 10_000

export interface RestartDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly drain: Drain
  /** Undefined: nobody would start the process again. */
  readonly supervisor: string | undefined
  /** Ends the process so that it is started again. See {@link endForRestart}. */
  end(): Promise<void>
  /** Somebody has stopped it by a signal, and wants it to stay so. */
  isStopping(): boolean
}

export class Restart {
  readonly supervisor: string | undefined
  readonly #deps: RestartDeps
  /** How many there were: only the latest one ends the process. */
  #orders = 0

  constructor(deps: RestartDeps) {
    this.supervisor = deps.supervisor
    this.#deps = deps
    if (deps.supervisor !== undefined) watchRequests()
  }

  /**
   * The node ends what it has begun, at most for that long. Whoever lets it take work meanwhile
   * ends the restart.
   */
  begin(longestMs: number): void {
    this.#deps.drain.isRestarting = true
    void this.#run(longestMs)
  }

  async #run(longestMs: number): Promise<void> {
    const { drain, end, env, isStopping } = this.#deps
    const order = ++this.#orders
    await leaveService(env, drain, longestMs)
    if (order !== this.#orders || !drain.isRestarting || isStopping()) return
    drain.hasLeftService = true
    await end()
  }
}

/** @param stop of the node */
export async function endForRestart(stop: () => Promise<void>): Promise<void> {
  // A program may end itself with a code of its own.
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
