/**
 * Validates the Raft messages that other nodes send, so that a malformed one cannot stop the member
 * that receives it.
 */
import { isObject } from '../../../core/base/index.ts'
import type { RaftFrame } from './messages.ts'

type Kind = 'text' | 'count' | 'number' | 'flag' | 'list'

const REQUESTS: Readonly<Record<string, Readonly<Record<string, Kind>>>> = {
  request_vote: { term: 'count', lastLogIndex: 'count', lastLogTerm: 'count', isHandover: 'flag' },
  pre_vote: { term: 'count', lastLogIndex: 'count', lastLogTerm: 'count', isHandover: 'flag' },
  append_entries: {
    term: 'count',
    prevLogIndex: 'count',
    prevLogTerm: 'count',
    leaderCommit: 'count',
    entries: 'list',
  },
  install_snapshot: {
    term: 'count',
    lastIncludedIndex: 'count',
    lastIncludedTerm: 'count',
    offset: 'count',
    data: 'text',
    done: 'flag',
  },
  timeout_now: { term: 'count' },
}
const ANSWERS: Readonly<Record<string, Readonly<Record<string, Kind>>>> = {
  request_vote: { term: 'count', granted: 'flag' },
  pre_vote: { term: 'count', granted: 'flag' },
  append_entries: {
    term: 'count',
    success: 'flag',
    matchIndex: 'count',
    conflictIndex: 'number',
    conflictTerm: 'number',
  },
  install_snapshot: { term: 'count', success: 'flag' },
}
const FOUNDING: Readonly<Record<string, Readonly<Record<string, Kind>>>> = {
  ask: {},
  answer: { member: 'text', isEmpty: 'flag' },
  found: { voters: 'list' },
  founded: { member: 'text' },
}
const ENTRY = {
  index: 'count',
  term: 'count',
  type: 'text',
  command: 'text',
  clientId: 'text',
  requestId: 'text',
  timestamp: 'number',
} as const

/**
 * Parses a message. Returns undefined if it is not a valid Raft message.
 * @throws {SyntaxError} If the text is not JSON.
 */
export function readFrame(text: string): RaftFrame | undefined {
  const frame: unknown = JSON.parse(text)
  if (!hasShape(frame, { from: 'text', to: 'text' }) || !isObject(frame.body)) return undefined
  const { answer, founding, request, ticket } = frame.body
  const isMessage =
    founding !== undefined
      ? hasShape(frame.body, FOUNDING[String(founding)])
      : Number.isInteger(ticket) &&
        (isObject(request)
          ? isRequest(request)
          : isObject(answer) && hasShape(answer, ANSWERS[String(answer.kind)]))
  return isMessage ? (frame as unknown as RaftFrame) : undefined
}

function isRequest(request: Readonly<Record<string, unknown>>): boolean {
  if (!hasShape(request, REQUESTS[String(request.kind)])) return false
  if (request.kind === 'install_snapshot') return isObject(request.members)
  return (
    request.kind !== 'append_entries' ||
    (request.entries as unknown[]).every((entry) => hasShape(entry, ENTRY))
  )
}

function hasShape(
  value: unknown,
  shape: Readonly<Record<string, Kind>> | undefined,
): value is Readonly<Record<string, unknown>> {
  return (
    shape !== undefined &&
    isObject(value) &&
    Object.entries(shape).every(([name, kind]) => CHECKS[kind](value[name]))
  )
}

const CHECKS: Readonly<Record<Kind, (value: unknown) => boolean>> = {
  text: (value) => typeof value === 'string',
  count: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
  number: (value) => typeof value === 'number',
  flag: (value) => typeof value === 'boolean',
  list: Array.isArray,
}
