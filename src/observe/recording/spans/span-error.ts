/**
 * Rebuilds the error of a span from its exception event, so that it can take the same forms as a
 * thrown one. The event lacks the members by which the errors of databases and validators are
 * known, and an application's own classes often quote the request. So only the messages that
 * the JavaScript engine writes are kept. The message of a span's status is never read.
 */
import { framesOf, isErrorCode } from '../routes/refused-error.ts'
import { ERROR_STATUS, type SdkSpan } from './sdk-spans.ts'

const BUILT_IN = /^(?:Type|Range|Reference|URI)Error$/
/** These messages of V8 quote code, and never a value. */
const OF_ENGINE =
  /^(?:Cannot (?:read|set) properties of (?:undefined|null) \(\w+ '[\w$]*'\)|Cannot destructure property '[\w$]+' of '\S+' as it is (?:undefined|null)\.|Cannot access '[\w$]+' before initialization|[\w$.?()[\]]+ is not (?:a function|a constructor|iterable|defined)|Assignment to constant variable\.|Cannot convert undefined or null to object|Maximum call stack size exceeded|Invalid (?:array length|time value|URL)|URI malformed)$/
const CLASS = /^\w{0,48}(?:Error|Exception)(?=[:\n ])/
const IN_PG = /node_modules[\\/]pg/

/** Returns undefined if the span has not failed. */
export function spanError({ events, status }: SdkSpan): Error | undefined {
  if (status.code !== ERROR_STATUS) return undefined
  const event = events?.findLast(({ name }) => name === 'exception')?.attributes ?? {}
  const [type, message, stack] = ['type', 'message', 'stacktrace'].map((member) => {
    const value = event[`exception.${member}`]
    return typeof value === 'string' ? value : ''
  }) as [string, string, string]
  const frames = framesOf({ message, stack })
    .map((line) => `\n${line}`)
    .join('')
  const named = CLASS.exec(stack)?.[0]
  // The SDK records the code of an error as its type, if it has one.
  const code = isErrorCode(type, IN_PG.test(frames)) ? type : undefined
  const keepsMessage = BUILT_IN.test(named ?? '') && OF_ENGINE.test(message)
  const shown = keepsMessage ? message : (code ?? '')
  const name = named ?? 'Error'
  const head = shown === '' ? name : `${name}: ${shown}`
  const members = { name, message: shown, code, stack: head + frames }
  return Object.assign(Object.create(Error.prototype), members)
}
