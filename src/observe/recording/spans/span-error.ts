/**
 * Rebuilds the error of a span from its exception event, so that it can take the same forms as a
 * thrown one. The event lacks the members by which the errors of databases and validators are
 * known, and an application's own classes often quote the request. So only `TypeError` and its like
 * keep their message. `Error` does not, because a subclass without a name looks the same. The
 * message of a span's status is never read.
 */
import { isErrorCode } from '../routes/refused-error.ts'
import { ERROR_STATUS, type SdkSpan } from './sdk-spans.ts'

const BUILT_IN = /^(?:Type|Range|Reference|Syntax|URI|Eval)Error$/
const CLASS = /^\w{0,48}(?:Error|Exception)(?=[:\n ])/
const FRAMES = /^(?:\n {4}at .*)+/
const IN_PG = /node_modules[\\/]pg/
const STACK_CHARACTERS_MAX = 4_000

/** Returns undefined if the span has not failed. */
export function spanError({ events, status }: SdkSpan): Error | undefined {
  if (status.code !== ERROR_STATUS) return undefined
  const event = events?.findLast(({ name }) => name === 'exception')?.attributes ?? {}
  const [type, message, stack] = ['type', 'message', 'stacktrace'].map((member) => {
    const value = event[`exception.${member}`]
    return typeof value === 'string' ? value : ''
  }) as [string, string, string]
  const frames = framesAfter(message, stack)
  const named = CLASS.exec(stack)?.[0]
  // The SDK records the code of an error as its type, if it has one.
  const code = isErrorCode(type, IN_PG.test(frames)) ? type : undefined
  const keepsMessage = BUILT_IN.test(named ?? '') && frames !== ''
  const shown = keepsMessage ? (message.split('\n', 1)[0] as string) : (code ?? '')
  const name = named ?? 'Error'
  const head = shown === '' ? name : `${name}: ${shown}`
  const members = { name, message: shown, code, stack: head + frames }
  return Object.assign(Object.create(Error.prototype), members)
}

/** A message can have lines that look like frames, so its end must be found first. */
function framesAfter(message: string, stack: string): string {
  const messageAt = stack.indexOf(`${message}\n    at `)
  if (messageAt === -1 || stack.slice(0, messageAt).includes('\n')) return ''
  const start = messageAt + message.length
  return FRAMES.exec(stack.slice(start, start + STACK_CHARACTERS_MAX))?.[0] ?? ''
}
