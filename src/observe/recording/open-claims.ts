/** Keeps the calls, jobs and locks that the application's code waits for or holds. */
import {
  type Cancel,
  type Claimed,
  type ClaimRecorder,
  type Clock,
  foldIds,
  LinkedList,
  type WorkScope,
} from '../../core/base/index.ts'
import {
  type Claimant,
  type OpenWait,
  type WaitReport,
  type WaitSource,
  waitIds,
} from '../../core/telemetry/index.ts'
import { jobWaitReason } from '../../core/wire/index.ts'

interface OpenClaim extends Claimant {
  readonly claim: 'wait' | 'hold'
  readonly thing: Claimed
}

/** Further claims are not kept. The oldest ones matter most. */
const CLAIMS_MAX = 20_000

export class OpenClaims implements ClaimRecorder, WaitSource {
  readonly #clock: Clock
  readonly #open = new LinkedList<OpenClaim>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  begin(scope: WorkScope, claim: 'wait' | 'hold', thing: Claimed): Cancel | undefined {
    if (this.#open.size >= CLAIMS_MAX) return undefined
    // This saves each message a reading of the clock.
    const isHandler = claim === 'hold' && thing.kind === 'job'
    const sinceMs = isHandler ? scope.startedMs : this.#clock.monotonic()
    const handle = this.#open.add({ scope, label: scope.site?.label, sinceMs, claim, thing })
    return () => void this.#open.remove(handle)
  }

  report(report: WaitReport): void {
    for (const open of this.#open.values()) {
      const { claim, sinceMs, thing } = open
      const code = report.codeOf(open)
      const ms = report.nowMs - sinceMs
      const wait = waitFor(thing, ms)
      if (claim === 'wait') code.waits.push(wait)
      else code.holds.push({ id: wait.on, ms })
      if (claim === 'wait' || thing.kind !== 'job') continue
      code.job = { queue: thing.name, id: thing.id }
      code.holds.push({ id: waitIds.consumers(thing.name), ms })
    }
  }
}

function waitFor({ id, kind, name }: Claimed, ms: number): OpenWait & { readonly on: string } {
  switch (kind) {
    case 'call':
      return { kind, name, ms, on: waitIds.call(id), text: `an answer of '${name}'` }
    case 'job':
      return { kind, name, ms, on: waitIds.job(name, id), text: jobWaitReason(name) }
    case 'lock':
      return {
        ...{ kind, name: foldIds(name), ms, on: waitIds.lock(name) },
        ...{ text: `lock '${foldIds(name)}'`, held_by: 'That lock is held by' },
      }
  }
}
