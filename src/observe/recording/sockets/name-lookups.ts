/**
 * Measures the lookups that work makes with `node:dns`, as mail clients do before they connect. The
 * names may come from users, so all of them count for one dependency.
 */
import dns from 'node:dns'
import { isIP } from 'node:net'
import { currentScope, isThenable, type Patch } from '../../../core/base/index.ts'
import { UNRECORDED } from '../dependency-meters.ts'
import { observedCallback, observedPromise, type Settle } from '../drivers/callbacks.ts'
import type { DriverWatch } from '../drivers/driver-watch.ts'
import { CANCELLED, failureCode } from '../outgoing-requests.ts'
import { type Wrapper, wrapMethod } from '../wrap-method.ts'

const NAME = 'DNS'
const METHOD = /^(?:lookup$|resolve)/
/** These concern one name, and say nothing about the resolver. */
const ANSWERS: ReadonlySet<unknown> = new Set([dns.NOTFOUND, dns.NODATA, dns.BADNAME])

let isCounted = false

/** The lookup of a socket counts for its peer, or for the HTTP request or driver that opens it. */
export function asPartOfConnecting<T>(connect: () => T): T {
  const outer = isCounted
  isCounted = true
  try {
    return connect()
  } finally {
    isCounted = outer
  }
}

export function watchNameLookups(watch: DriverWatch, patch: Patch): void {
  const measure: Wrapper<unknown> = (self, args, lookUp) => {
    const scope = isCounted || !isAwaited(args) ? undefined : currentScope()
    const caller = scope && watch.caller(scope)
    if (!scope || !caller || caller.node.isWrapped(scope)) return lookUp.apply(self, args)
    const end = caller.begin(NAME)
    const settle: Settle = (error) => end(failureOf(error))
    const at = args.findIndex((arg) => typeof arg === 'function')
    if (at > 0) args[at] = observedCallback(args[at], caller, settle)
    try {
      const result = asPartOfConnecting(() => lookUp.apply(self, args))
      return isThenable(result) ? observedPromise(result, caller, settle) : result
    } catch (error) {
      end(UNRECORDED)
      throw error
    }
  }
  for (const owner of [dns, dns.promises, dns.Resolver.prototype, dns.promises.Resolver.prototype])
    for (const name of Object.getOwnPropertyNames(owner))
      if (METHOD.test(name)) wrapMethod(patch, owner, name, measure)
}

/** `node:dgram` passes a family as a number for each datagram, and no work waits for those. */
function isAwaited([host, options]: unknown[]): boolean {
  return typeof host === 'string' && isIP(host) === 0 && typeof options !== 'number'
}

function failureOf(error: unknown): string | undefined {
  const { code } = Object(error)
  if (!error || ANSWERS.has(code)) return undefined
  return code === dns.CANCELLED ? CANCELLED : failureCode(error)
}
