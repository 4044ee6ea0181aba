/**
 * Keeps MPREG's own work out of the application's traces.
 *
 * OpenTelemetry makes no spans in a context that has the key for suppression. Sockets and timers
 * keep the context in which they were created, and later run the application's code in it. So the
 * key is set only for as long as the work lasts, and what remains is a context without a span.
 */
import { isThenable } from '../thenable.ts'
import { registeredContextManager } from './open-telemetry-global.ts'

const SUPPRESS_KEY = /* @__PURE__ */ Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')
const MUTE_KEY = /* @__PURE__ */ Symbol.for('mpreg.mute')

/** It has the interface `Context` of OpenTelemetry's API, which is not loaded here. */
interface Context {
  getValue(key: symbol): unknown
  setValue(key: symbol, value: unknown): Context
  deleteValue(key: symbol): Context
}

/** Runs work so that it has no active span, and makes none until it or its promise has ended. */
export function withoutSpans<T>(work: () => T): T {
  const manager = registeredContextManager()
  if (manager === undefined) return work()
  const mute = { isOn: true }
  const end = (): void => {
    mute.isOn = false
  }
  let result: T | undefined
  try {
    result = manager.with(contextWith({ [MUTE_KEY]: mute }), work)
    return isThenable(result) ? (Promise.resolve(result).finally(end) as T) : result
  } finally {
    if (!isThenable(result)) end()
  }
}

/** Runs code that may call the application, even if MPREG's own work is the caller. */
export function withSpans(work: () => void): void {
  const manager = registeredContextManager()
  if (manager === undefined) work()
  else manager.with(withSpansAllowed(manager.active() as unknown as Context), work)
}

/** Returns a context for work of the application that MPREG's own work has set off. */
export function withSpansAllowed<C extends Context>(context: C): C {
  return context.getValue(MUTE_KEY) === undefined ? context : (context.deleteValue(MUTE_KEY) as C)
}

function contextWith(values: Readonly<Record<symbol, unknown>>): Context {
  const setValue = (key: symbol, value?: unknown) => contextWith({ ...values, [key]: value })
  return {
    getValue: (key) => (key === SUPPRESS_KEY && Object(values[MUTE_KEY]).isOn) || values[key],
    setValue,
    deleteValue: (key) => setValue(key),
  }
}
