/** A function on one specific other node. Placement returns it for a command to call. */
import type { Command, FunctionEntry, RawJson } from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import type { RemoteFunction, RemoteOutcome } from './command-targets.ts'
import type { OutgoingCalls } from './outgoing-calls.ts'

export class RemoteEndpoint implements RemoteFunction {
  readonly remote = true
  readonly #calls: OutgoingCalls
  readonly #entry: FunctionEntry
  /** Whether calls must run on this endpoint, without failover to another node. */
  readonly #isOnly: boolean

  constructor(calls: OutgoingCalls, entry: FunctionEntry, isOnly: boolean) {
    this.#calls = calls
    this.#entry = entry
    this.#isOnly = isOnly
  }

  get name(): string {
    return this.#entry.identity.name
  }

  get versionText(): string {
    return this.#entry.identity.version
  }

  get clusterId(): string {
    return this.#entry.cluster_id
  }

  call(
    cmd: Command,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): Promise<RawJson> {
    return new Promise((resolve, reject) =>
      this.start({ ...cmd, args, kwargs }, call, { resolve, reject }),
    )
  }

  start(cmd: Command, call: RunningCall, outcome: RemoteOutcome): void {
    this.#calls.start(this.#entry, this.#isOnly, cmd, call, outcome)
  }
}
