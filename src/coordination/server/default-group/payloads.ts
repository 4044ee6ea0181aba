/**
 * Encodes and decodes Raft messages in the JSON format of the Python implementation. Commands are
 * kept as the exact text in which they arrived.
 */
import { isObject } from '../../../core/base/index.ts'
import { floatText, memberStarts, quoted, scanArray, valueText } from '../../../core/wire/index.ts'
import type { Entry, EntryType } from '../raft/log.ts'
import type { RaftAnswer, RaftRequest } from '../raft/messages.ts'

export type RpcKind = 'request_vote' | 'append_entries' | 'install_snapshot'
export const RPC_KINDS: ReadonlySet<string> = new Set<RpcKind>([
  'request_vote',
  'append_entries',
  'install_snapshot',
])

/**
 * Encodes a request.
 * @param self The URL of the sending node.
 * @returns The JSON text, or undefined for a kind of request that other implementations do not
 *   know.
 */
export function requestText(self: string, request: RaftRequest): string | undefined {
  const id = quoted(self)
  switch (request.kind) {
    case 'request_vote':
      return `{"term":${request.term},"candidate_id":${id},"last_log_index":${request.lastLogIndex},"last_log_term":${request.lastLogTerm}}`
    case 'append_entries':
      return `{"term":${request.term},"leader_id":${id},"prev_log_index":${request.prevLogIndex},"prev_log_term":${request.prevLogTerm},"entries":[${request.entries.map((entry) => entryText(entry)).join(',')}],"leader_commit":${request.leaderCommit}}`
    case 'install_snapshot':
      return `{"term":${request.term},"leader_id":${id},"last_included_index":${request.lastIncludedIndex},"last_included_term":${request.lastIncludedTerm},"data":"${btoa(request.data)}","done":${request.done},"offset":${request.offset}}`
    default:
      return undefined
  }
}

export function answerText(self: string, answer: RaftAnswer): string {
  const id = quoted(self)
  switch (answer.kind) {
    case 'append_entries':
      return `{"term":${answer.term},"success":${answer.success},"follower_id":${id},"match_index":${answer.matchIndex},"conflict_index":${answer.conflictIndex},"conflict_term":${answer.conflictTerm}}`
    case 'install_snapshot':
      // Other implementations ignore `success` and do not send it.
      return `{"term":${answer.term},"follower_id":${id},"success":${answer.success}}`
    default:
      return `{"term":${answer.term},"vote_granted":${answer.granted},"voter_id":${id}}`
  }
}

/**
 * Decodes a request.
 * @param sender The node that sent the message. The request must name this node as its candidate or
 *   leader.
 * @returns The request, or undefined if a field is missing or invalid.
 * @throws {SyntaxError} If the text is not JSON.
 */
export function readRequest(kind: RpcKind, text: string, sender: string): RaftRequest | undefined {
  const fields = JSON.parse(text) as Fields
  if (
    !isObject(fields) ||
    fields[kind === 'request_vote' ? 'candidate_id' : 'leader_id'] !== sender
  )
    return undefined
  const { term } = fields
  if (!isCount(term)) return undefined
  switch (kind) {
    case 'request_vote': {
      const { last_log_index: lastLogIndex, last_log_term: lastLogTerm } = fields
      if (!isCount(lastLogIndex) || !isCount(lastLogTerm)) return undefined
      return { kind, term, lastLogIndex, lastLogTerm, isHandover: false }
    }
    case 'append_entries': {
      const {
        leader_commit: leaderCommit,
        prev_log_index: prevLogIndex,
        prev_log_term: prevLogTerm,
      } = fields
      if (
        !isCount(prevLogIndex) ||
        !isCount(prevLogTerm) ||
        !isCount(leaderCommit) ||
        !Array.isArray(fields.entries)
      )
        return undefined
      const entries = entriesOf(fields.entries, text)
      const isInOrder = entries?.every(({ index }, place) => index === prevLogIndex + place + 1)
      return entries !== undefined && isInOrder
        ? { kind, term, prevLogIndex, prevLogTerm, entries, leaderCommit }
        : undefined
    }
    case 'install_snapshot':
      return readSnapshotPart(fields, term)
  }
}

function readSnapshotPart(fields: Fields, term: number): RaftRequest | undefined {
  const {
    data = '',
    done,
    last_included_index: lastIncludedIndex,
    last_included_term: lastIncludedTerm,
    offset = 0,
  } = fields
  if (!isCount(lastIncludedIndex) || !isCount(lastIncludedTerm) || !isCount(offset))
    return undefined
  if (typeof data !== 'string' || typeof done !== 'boolean') return undefined
  return {
    kind: 'install_snapshot',
    term,
    lastIncludedIndex,
    lastIncludedTerm,
    members: undefined,
    data: atob(data),
    offset,
    done,
  }
}

/** Decodes a response, with the same rules as {@link readRequest}. */
export function readAnswer(kind: RpcKind, text: string, sender: string): RaftAnswer | undefined {
  const fields = JSON.parse(text) as Fields
  if (!isObject(fields) || fields[kind === 'request_vote' ? 'voter_id' : 'follower_id'] !== sender)
    return undefined
  const { term } = fields
  if (!isCount(term)) return undefined
  switch (kind) {
    case 'request_vote':
      return typeof fields.vote_granted === 'boolean'
        ? { kind, term, granted: fields.vote_granted }
        : undefined
    case 'append_entries': {
      const {
        conflict_index: conflictIndex = -1,
        conflict_term: conflictTerm = -1,
        match_index: matchIndex = 0,
        success,
      } = fields
      if (typeof success !== 'boolean' || !isCount(matchIndex)) return undefined
      if (!Number.isInteger(conflictIndex) || !Number.isInteger(conflictTerm)) return undefined
      return {
        kind,
        term,
        success,
        matchIndex,
        conflictIndex: conflictIndex as number,
        conflictTerm: conflictTerm as number,
      }
    }
    case 'install_snapshot':
      return {
        kind,
        term,
        success: typeof fields.success === 'boolean' ? fields.success : undefined,
      }
  }
}

/** Decodes the entries of a request. Returns undefined if any of them is invalid. */
function entriesOf(parsed: readonly unknown[], text: string): Entry[] | undefined {
  const entries: Entry[] = []
  let place = 0
  if (parsed.length === 0) return entries
  scanArray(text, memberStarts(text, 0).get('entries') as number, (start) => {
    const entry = entryOf(parsed[place++], text, start)
    if (entry !== undefined) entries.push(entry)
  })
  return entries.length === parsed.length ? entries : undefined
}

const TYPES: ReadonlySet<unknown> = new Set<EntryType>(['command', 'config', 'noop', 'snapshot'])

/**
 * Decodes one log entry.
 * @param parsed The parsed value whose text begins at `start`.
 * @returns The entry, or undefined if the value is not a valid log entry.
 */
export function entryOf(parsed: unknown, text: string, start: number): Entry | undefined {
  if (!isObject(parsed)) return undefined
  const {
    client_id: clientId = '',
    entry_type: type,
    index,
    request_id: requestId = '',
    term,
    timestamp = 0,
  } = parsed
  if (!isCount(term) || !isCount(index) || index === 0 || !TYPES.has(type)) return undefined
  if (
    typeof clientId !== 'string' ||
    typeof requestId !== 'string' ||
    typeof timestamp !== 'number'
  )
    return undefined
  const commandAt = memberStarts(text, start).get('command')
  const command = commandAt === undefined ? 'null' : valueText(text, commandAt)
  return { term, index, type: type as EntryType, command, clientId, requestId, timestamp }
}

/**
 * Encodes one log entry.
 * @param more The JSON text of additional fields, each preceded by a comma.
 */
export function entryText(
  { clientId, command, index, requestId, term, timestamp, type }: Entry,
  more = '',
): string {
  return `{"term":${term},"index":${index},"entry_type":"${type}","command":${command},"client_id":${quoted(clientId)},"request_id":${quoted(requestId)},"timestamp":${floatText(timestamp)}${more}}`
}

type Fields = Readonly<Record<string, unknown>>

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
