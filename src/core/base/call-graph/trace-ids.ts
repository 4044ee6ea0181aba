/**
 * The id that an operation shares with all the work that it causes.
 *
 * Work carries a *trace key*. That is either a W3C trace id, or the id of the outermost request or
 * job, from which the trace id is computed when it is needed. So a client and its node agree on
 * the id without sending it, and work that goes well never computes it.
 */

const TRACE_ID = /^[\da-f]{32}$/
/** Operators may shorten a trace id to its first eight digits. */
export const TRACE_ID_PREFIX = /^[\da-f]{8,32}$/
/** A ULID or a trace id, which needs no escaping in a frame. */
const PORTABLE = /^\w{26,32}$/
/** Version 00 has exactly four fields, and later versions may have more, up to 128 characters. */
const TRACEPARENT =
  /^(?!ff|00.{54})[\da-f]{2}-((?!0{32})[\da-f]{32})-(?!0{16})[\da-f]{16}-[\da-f]{2}(-[\w.~-]{0,72})?$/
/** A shorter id of a request may be a counter, which other clients use too. */
export const UNIQUE_ID_CHARACTERS_MIN = 26

/**
 * The `tracestate` of a message whose sender has no tracer. It has made no sampling decision that a
 * consumer with a tracer should follow.
 */
export const NOT_EXPORTED = 'mpreg=kept'

export function isNotExported(tracestate: unknown): boolean {
  return typeof tracestate === 'string' && tracestate.endsWith(NOT_EXPORTED)
}

export function isTraceId(text: string): boolean {
  return text.length === 32 && TRACE_ID.test(text)
}

/** The characters of the id that is being computed. */
const digits: number[] = []

/** Returns the W3C trace id of a trace key. The result must be the same in all releases. */
export function traceIdOf(key: string): string {
  if (isTraceId(key)) return key
  let written = 0
  // Each quarter is FNV-1a with a shift and its own multiplier. Two more rounds mix the key's end.
  for (const multiplier of [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f]) {
    let lane = multiplier | 0
    for (let at = 0; at < key.length + 2; at++) {
      lane = Math.imul(lane ^ (at < key.length ? key.charCodeAt(at) : 0), multiplier)
      lane ^= lane >>> 15
    }
    // Each outgoing request needs an id, and `toString(16)` would take most of the time.
    for (let shift = 28; shift >= 0; shift -= 4)
      digits[written++] = '0123456789abcdef'.charCodeAt((lane >>> shift) & 15)
  }
  return String.fromCharCode(...digits)
}

/** Returns a key of the same trace that is short, and that can be sent as it is. */
export function portableTraceKey(key: string): string {
  return PORTABLE.test(key) ? key : traceIdOf(key)
}

/** Returns the trace id in a `traceparent` header, or undefined if the header is invalid. */
export function traceIdIn(traceparent: unknown): string | undefined {
  return typeof traceparent === 'string' ? TRACEPARENT.exec(traceparent)?.[1] : undefined
}

/** A message belongs to the trace of its sender, or else begins one of its own. */
export function traceKeyOfMessage(queue: string, id: string, traceparent?: unknown): string {
  return traceIdIn(traceparent) ?? ownTraceKey(queue, id)
}

/** A batch whose messages belong to several traces begins one of its own. */
export function traceKeyOfBatch(queue: string, firstId: string): string {
  return `batch\n${ownTraceKey(queue, firstId)}`
}

export function ownTraceKey(queue: string, id: string): string {
  return `${queue}\n${id}`
}

/** Gives an error the id of its trace, as the enumerable member `traceId`, which loggers print. */
export function withTraceId<T>(error: T, key: string): T {
  if (error instanceof Error)
    Reflect.defineProperty(error, 'traceId', {
      value: traceIdOf(key),
      enumerable: true,
      configurable: true,
      writable: true,
    })
  return error
}
