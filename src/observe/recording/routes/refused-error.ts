/**
 * Describes an exception that the application has answered with a status from 400 to 499. Its
 * message often quotes the request, so only its class, its code and its frames are kept.
 */
import { copiedText } from '../../../core/base/index.ts'
import {
  attributesFrom,
  type CaseAttribute,
  ownFrames,
  shownFrames,
} from '../../../core/wire/index.ts'

const CHAIN_MAX = 5
const FRAMES_MAX = 3
const STACK_CHARACTERS_MAX = 4_000
const FRAME_START = '\n    at '
const STACK_HEAD = /^[^:\n]{0,200}(?:: )?$/
/** Some applications copy the members of their input onto an error, and `name` is a common one. */
const ERROR_NAME = /^\w{1,48}(?:Error|Exception)$/
const CLASS = /^\w{1,48}$/
/** This allows constants, short numbers and Prisma's codes, but no PIN or user name. */
const CODE = /^(?:[A-Z]{1,20}_[A-Z_]{1,27}|E[A-Z]{2,20}|-?\d{1,3}|P\d{4})$/
/** It looks like a postal code, so it counts only beside the `severity` of PostgreSQL's errors. */
const SQLSTATE = /^[\dA-Z]{5}$/

/** Returns the class and code of the innermost cause, or undefined if the value is no error. */
export function refusedErrorText(thrown: unknown): string | undefined {
  try {
    const [error] = chainOf(thrown)
    if (error === undefined) return undefined
    const { code, name, severity } = Object(error)
    const kind = ERROR_NAME.test(name) ? name : Object.getPrototypeOf(error).constructor.name
    const hasCode =
      (typeof code === 'string' || typeof code === 'number') &&
      isErrorCode(`${code}`, severity === 'ERROR')
    return `${CLASS.test(kind) ? kind : 'Error'}${hasCode ? ` ${code}` : ''}`
  } catch {
    // A getter has thrown, and that must not reach the application.
    return 'Error'
  }
}

/** Whether a text has the form of an error's code, and so is no value of the application. */
export function isErrorCode(text: string, isOfPostgres = false): boolean {
  return (isOfPostgres ? SQLSTATE : CODE).test(text)
}

/** Returns the top frames of the application's own code, from the innermost cause that has any. */
export function refusedErrorFrames(thrown: unknown): CaseAttribute[] {
  const named = (frame: string, at: number) =>
    [at === 0 ? 'frame' : `frame ${at + 1}`, copiedText(frame)] as const
  return attributesFrom('code', ownFrames(innermostLines(thrown)).slice(0, FRAMES_MAX).map(named))
}

/** Returns the stack of the same cause, as a kept trace shows it. */
export function refusedErrorStack(thrown: unknown): string[] | undefined {
  const frames = shownFrames(innermostLines(thrown))
  return frames.length > 0 ? frames : undefined
}

function innermostLines(thrown: unknown): string[] {
  try {
    const stacks = chainOf(thrown).map(framesOf)
    return stacks.find((lines) => ownFrames(lines).length > 0) ?? stacks[0] ?? []
  } catch {
    return []
  }
}

/** A message can have lines that look like frames, so its end must be found first. */
export function framesOf({ message, stack = '' }: Pick<Error, 'message' | 'stack'>): string[] {
  const messageAt = stack.indexOf(message + FRAME_START)
  // If the message was blanked or shortened later, the stack still has lines of the original.
  if (messageAt === -1 || !STACK_HEAD.test(stack.slice(0, messageAt))) return []
  if (message === '' && stack.slice(0, messageAt).includes(':')) return []
  const start = messageAt + message.length + 1
  const lines = stack.slice(start, start + STACK_CHARACTERS_MAX).split('\n')
  // Libraries append the messages of causes.
  const end = lines.findIndex((line) => !line.startsWith(FRAME_START.slice(1)))
  return end === -1 ? lines : lines.slice(0, end)
}

/** Returns an error and its causes, with the innermost first. */
function chainOf(thrown: unknown): Error[] {
  const chain: Error[] = []
  for (let one = thrown; isError(one) && chain.length < CHAIN_MAX; one = one.cause)
    chain.unshift(one)
  return chain
}

function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value)
}
