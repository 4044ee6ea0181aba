/** Records what a node admits or refuses before any work begins. */
import { messageWithCause, RPC_CODES, RpcError } from '../../wire/index.ts'
import type { WorkTable } from './work-table.ts'

export type Door = 'logins' | 'connections' | 'subscriptions' | 'requests'

const REASONS: ReadonlyMap<number, string> = new Map([
  [RPC_CODES.forbidden, 'forbidden'],
  [RPC_CODES.rateLimited, 'limit'],
  [RPC_CODES.overloaded, 'unavailable'],
])

export class AdmissionMeters {
  readonly #work: WorkTable
  readonly #release: string | undefined

  /** @param release The release of the node's application, which sets the rules. */
  constructor(work: WorkTable, release: string | undefined) {
    this.#work = work
    this.#release = release
  }

  readonly admitted = (door: Door, program: string | undefined): void => {
    this.#work.meter('admission', door, { program, release: this.#release }).count()
  }

  readonly refused = (
    door: Door,
    program: string | undefined,
    reason: string,
    error: string,
  ): void => {
    const labels = { program, reason, release: this.#release }
    this.#work.meter('admission', door, labels).lost('refused', 1, error)
  }

  /** Records an error if it stands for a limit, or a right that is missing or cannot be checked. */
  readonly threw = (door: Door, program: string | undefined, error: unknown): void => {
    if (!(error instanceof RpcError)) return
    const reason = REASONS.get(error.rpcCode)
    if (reason !== undefined)
      this.refused(door, program, reason, messageWithCause(error.toObject()))
  }
}
