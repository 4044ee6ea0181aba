/**
 * Tells apart the callers that run one application under different credentials, such as the
 * customers of an SDK. Otherwise one customer's bad input would look like a failing function.
 */
import type { WorkOrigin } from '../../telemetry/index.ts'
import type { WorkLabels } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import { knownIdentity } from '../forwarding/remote-caller.ts'

/** Each credential needs a row of its own, so further ones share a row without a `key`. */
const CREDENTIALS_MAX = 8
/** Credentials are forgotten after this time, so that retired ones make room. */
const KEPT_MS = 3_600_000

export class CredentialLabels {
  #byOrigin = new WeakMap<WorkOrigin, Map<string, WorkLabels>>()
  #untilMs = 0

  /** Returns the origin, with the credential as `key` once the origin has shown several. */
  of(origin: WorkOrigin, caller: Caller, nowMs: number): WorkLabels {
    const key = knownIdentity(caller)
    if (key === null) return origin
    if (nowMs >= this.#untilMs) {
      this.#byOrigin = new WeakMap()
      this.#untilMs = nowMs + KEPT_MS
    }
    const known = this.#byOrigin.get(origin)
    if (known === undefined) this.#byOrigin.set(origin, new Map([[key, { ...origin, key }]]))
    else if (!known.has(key) && known.size < CREDENTIALS_MAX) known.set(key, { ...origin, key })
    return (known !== undefined && known.size > 1 && known.get(key)) || origin
  }
}
